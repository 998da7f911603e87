package main

import (
	"regexp"
	"strconv"
	"time"

	"example.com/jlq/internal/base/human"
)

// This file warns of limits that are valid, but probably delete far more than was meant. They keep their meaning,
// because a script may rely on it.

// tinyBytes is the size below which a number without a unit was probably meant as megabytes or gigabytes.
const tinyBytes = 16 << 10

// warnOfLimits checks the ages and sizes that decide what retention drops, also if a variable has set them.
func (l commandLine) warnOfLimits() {
	if l.cmd.Name() == "watch" { // Its --max-age only raises an alarm.
		return
	}
	ages := []string{"max-age", "max-held-age", "new-max-age"}
	sizes := []string{"keep-bytes", "max-held-bytes", "new-keep-bytes"}
	if l.given("keep-segments") != "" { // Only then do small segments shorten the log.
		ages, sizes = append(ages, "segment-age"), append(sizes, "segment-bytes")
	}
	for _, flag := range ages {
		if text := l.value(flag); text != "" {
			l.warnOfMinutes("--"+flag, text)
		}
	}
	for _, flag := range sizes {
		if n, err := strconv.Atoi(l.value(flag)); err == nil && 0 < n && n < tinyBytes {
			l.report("--%s %d is only %s; add a unit, as in %[2]dM, or write %[2]dB to avoid this warning", flag, n, human.Count(n, "byte"))
		}
	}
}

// warnOfCutoff checks the time t, before which a command takes records. text is the argument that ends with that time.
func (a *app) warnOfCutoff(text string, t time.Time) {
	a.warnOfMinutes(text, text)
	if t.After(time.Now()) {
		a.report("%s is in the future, so it includes the newest records; 30 days ago is @-30d", text)
	} else if regexp.MustCompile(`-0[a-z]+"?$`).MatchString(text) {
		a.report("%s has an age of zero, so it includes the newest records; write @now to avoid this warning", text)
	}
}

// warnOfMinutes warns if text, the value of subject, ends with an age such as 6m. Retention is often stated in months.
func (a *app) warnOfMinutes(subject, text string) {
	m := regexp.MustCompile(`(?:^|[-@:"])(\d+(?:\.\d+)?)m(?: ago)?"?$`).FindStringSubmatch(text)
	if m == nil {
		return
	}
	if n, err := strconv.ParseFloat(m[1], 64); err == nil && n > 0 {
		a.report("%s is %v minute%s, not months; change the age to %.0fd for months, or to %.0fs to avoid this warning", subject, n, textIf(n != 1, "s"), 30*n, 60*n)
	}
}

package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/settings"
)

// This file finds limits that can be parsed, but would probably delete far more than was meant. It sees only what the user
// has typed. A stored limit always applies.

// checkLimits refuses a suspicious age or size that decides what retention drops, also if a variable has set it. trim
// gets warnings instead, which stop it unless it has --fail-on-warning=false.
func (l commandLine) checkLimits() error {
	if l.cmd.Name() == "watch" { // Its --max-age only raises an alarm.
		return nil
	}
	flags := []string{"max-age", "max-held-age", "new-max-age", "keep-bytes", "max-held-bytes", "new-keep-bytes"}
	if count := l.value("keep-segments"); count != "" && count != "0" { // Only then do small segments shorten the log.
		flags = append(flags, "segment-age", "segment-bytes")
	}
	var doubts []string
	for _, flag := range flags {
		doubtOf := doubtOfSize
		if strings.HasSuffix(flag, "-age") {
			doubtOf = doubtOfAge
		}
		if doubt := doubtOf("--"+flag, l.value(flag)); doubt != "" {
			doubts = append(doubts, doubt+l.namingVariables(l.cmd, flag))
		}
	}
	if len(doubts) > 0 && l.cmd.Name() != "trim" {
		return usagef("%s: %s", l.cmd.Name(), strings.Join(doubts, "; "))
	}
	for _, doubt := range doubts {
		l.report("%s", doubt)
	}
	return nil
}

// warnOfCutoff checks the time t, before which a command deletes records. text is the argument that ends with that time.
func (a *app) warnOfCutoff(text string, t time.Time) {
	if doubt := doubtOfAge(text, text); doubt != "" {
		a.report("%s", doubt)
	}
	if t.After(time.Now()) {
		a.report("%s is in the future, so it includes the newest records; 30 days ago is @-30d, and the present is @now", text)
	} else if human.EndsInZeroAge(text) {
		a.report("%s has an age of zero, so it includes the newest records; for the present, write @now", text)
	}
}

// doubtOfAge says what to write if text, the value of subject, ends with an age such as 6m. Retention is often stated in
// months. For any other text, it returns "".
func doubtOfAge(subject, text string) string {
	if text == "" { // Most commands have no limit, and should not pay for the pattern.
		return ""
	}
	m := regexp.MustCompile(`(?:^|[-+@:"])([\d.]+)m(?: ago)?"?$`).FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	n, err := strconv.ParseFloat(m[1], 64)
	if err != nil || n == 0 {
		return ""
	}
	return fmt.Sprintf("%s is %s minute%s, not months; change the age to %.0fd for months, or to %[2]smin for minutes", subject, m[1], textIf(n != 1, "s"), 30*n)
}

// doubtOfSize says what to write if text, the value of flag, is a small size without a unit. Otherwise it returns "".
func doubtOfSize(flag, text string) string {
	n, err := strconv.Atoi(text)
	if err != nil || !settings.LacksUnit(text) {
		return ""
	}
	return fmt.Sprintf("%s %d is only %s; add a unit, as in %[2]dM for megabytes or %[2]dB for bytes", flag, n, human.Count(n, "byte"))
}

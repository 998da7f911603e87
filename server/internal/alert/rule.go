package alert

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/internal/service/inspect"
)

// ruleSpec is a rule as written in the file. Pointers tell zero from absent.
type ruleSpec struct {
	Name           string   `json:"name"`
	Log            string   `json:"log"`
	Group          string   `json:"group"`
	MaxLag         *uint64  `json:"max_lag"`
	MaxAge         *string  `json:"max_age"`
	MaxDeadLetters *uint64  `json:"max_dead_letters"`
	Where          string   `json:"where"`
	OnBad          string   `json:"on_bad"`
	MaxMatches     *uint64  `json:"max_matches"`
	Window         *string  `json:"window"`
	MaxSilence     *string  `json:"max_silence"`
	Unreadable     bool     `json:"unreadable"`
	Below          *uint64  `json:"below"`
	Notify         []string `json:"notify"`
}

// rule is a checked ruleSpec.
type rule struct {
	Rule
	maxAge, window, maxSilence time.Duration
	skipsBad                   bool // lines that are not JSON or cannot be read do not count as matches
}

func newRule(s ruleSpec, receivers map[string]receiver) (r rule, err error) {
	r.Rule = Rule{
		Name: s.Name, Log: cmp.Or(s.Log, "*"), Group: cmp.Or(s.Group, "*"),
		MaxDeadLetters: s.MaxDeadLetters, Below: *cmp.Or(s.Below, new(uint64(80))), Notify: s.Notify,
		Where: s.Where, MaxMatches: *cmp.Or(s.MaxMatches, new(uint64)), Unreadable: s.Unreadable,
	}
	r.skipsBad = s.OnBad == "skip"
	for _, pattern := range []string{r.Log, r.Group} {
		if _, err := path.Match(pattern, ""); err != nil {
			return r, fmt.Errorf(`%q is not a pattern; close each [ and put \ before a literal one`, pattern)
		}
	}
	onGroups := s.MaxLag != nil || s.MaxAge != nil || s.MaxDeadLetters != nil
	onRecords := s.MaxMatches != nil || s.MaxSilence != nil || s.Unreadable
	switch {
	case (s.MaxMatches == nil) != (s.Window == nil) || (s.Where != "" || s.OnBad != "") && s.Window == nil:
		return r, errors.New(`to count records, set both max_matches and window, such as 10 and "5m"`)
	case s.OnBad != "" && s.OnBad != "match" && s.OnBad != "skip":
		return r, fmt.Errorf(`on_bad must be "match" or "skip", not %q`, s.OnBad)
	case !onGroups && !onRecords:
		return r, errors.New("no limit; set max_lag, max_age, max_dead_letters, max_matches, max_silence or unreadable")
	case onRecords && (onGroups || s.Group != ""):
		return r, errors.New("max_matches, max_silence and unreadable apply to logs, not to groups; use a separate rule")
	case onRecords:
		r.Group = ""
	}
	if _, err := grammar.CompileFilter(cmp.Or(r.Where, "true"), time.Now()); err != nil {
		return r, fmt.Errorf("where: %w", err)
	}
	if s.MaxLag != nil {
		r.MaxLag = *s.MaxLag
		if r.MaxLag == 0 {
			return r, errors.New("max_lag must be at least 1, because every new record is briefly unconsumed")
		}
	}
	ages := []*time.Duration{&r.maxAge, &r.window, &r.maxSilence}
	for i, text := range []*string{s.MaxAge, s.Window, s.MaxSilence} {
		key := []string{"max_age", "window", "max_silence"}[i]
		*ages[i], err = human.ParseAge(*cmp.Or(text, new("0s")))
		if err != nil {
			return r, fmt.Errorf("%s: %w", key, err)
		} else if text != nil && *ages[i] == 0 {
			return r, fmt.Errorf("%s must be more than 0; omit it for no limit", key)
		}
	}
	r.MaxAgeSeconds, r.WindowSeconds, r.MaxSilenceSeconds = r.maxAge.Seconds(), r.window.Seconds(), r.maxSilence.Seconds()
	if r.Below > 100 {
		return r, errors.New("below is a percentage and must be at most 100")
	}
	for i, name := range r.Notify {
		if receivers[name] == nil {
			return r, fmt.Errorf("notify: there is no receiver %q; add it to receivers", name)
		}
		if slices.Contains(r.Notify[:i], name) {
			return r, fmt.Errorf("notify: %q is listed twice; remove one", name)
		}
	}
	return r, nil
}

// match reports whether name matches a pattern that newRule has accepted.
// "*" is the default, so it must also cover names with slashes.
func match(pattern, name string) bool {
	ok, err := path.Match(pattern, name)
	return pattern == "*" || ok && err == nil
}

// above reports whether a value makes or keeps the alert firing. One state for all limits makes
// the alert resolve only when every value is low.
func (r *rule) above(value, limit uint64, firing bool) bool {
	a := inspect.Alarm{MaxLag: limit, ClearPercent: r.Below, Firing: firing}
	a.Update(inspect.GroupSummary{Lag: value})
	return a.Firing || limit == 0 && value > 0 // an Alarm takes 0 as no limit
}

func roundAge(d time.Duration) string { return human.Age(cmp.Or(d.Round(time.Second), d)) }

// exceeded describes each limit of a group that makes or keeps the alert firing.
func (r *rule) exceeded(g inspect.Backlog, firing bool) (over []string) {
	if r.MaxLag > 0 && r.above(g.Lag, r.MaxLag, firing) {
		over = append(over, fmt.Sprintf("a lag of %d records (limit %d)", g.Lag, r.MaxLag))
	}
	if age := inspect.Duration(g.AgeSeconds); r.maxAge > 0 && r.above(uint64(age), uint64(r.maxAge), firing) {
		over = append(over, fmt.Sprintf("an unconsumed record that is %s old (limit %s)", roundAge(age), human.Age(r.maxAge)))
	}
	if limit := r.MaxDeadLetters; limit != nil && r.above(g.DeadLetters, *limit, firing) {
		over = append(over, fmt.Sprintf("%s (limit %d)", human.Count(g.DeadLetters, "dead letter"), *limit))
	}
	return over
}

package alert

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/segment"
)

// ruleSpec is a rule as written in the file. Pointers tell zero from absent.
type ruleSpec struct {
	Name           string   `json:"name"`
	Log            string   `json:"log"`
	Group          string   `json:"group"`
	MaxLag         *uint64  `json:"max_lag"`
	MaxAge         *string  `json:"max_age"`
	MaxDeadLetters *uint64  `json:"max_dead_letters"`
	Below          *uint64  `json:"below"`
	Notify         []string `json:"notify"`
}

// rule is a checked ruleSpec.
type rule struct {
	Rule
	maxAge time.Duration
}

func newRule(s ruleSpec, receivers map[string]receiver) (r rule, err error) {
	r.Rule = Rule{
		Name: s.Name, Log: cmp.Or(s.Log, "*"), Group: cmp.Or(s.Group, "*"),
		MaxDeadLetters: s.MaxDeadLetters, Below: *cmp.Or(s.Below, new(uint64(80))), Notify: s.Notify,
	}
	for _, pattern := range []string{r.Log, r.Group} {
		if _, err := path.Match(pattern, ""); err != nil {
			return r, fmt.Errorf(`%q is not a pattern; close each [ and put \ before a literal one`, pattern)
		}
	}
	if s.MaxLag == nil && s.MaxAge == nil && s.MaxDeadLetters == nil {
		return r, errors.New("no limit; set max_lag, max_age or max_dead_letters")
	}
	if s.MaxLag != nil {
		if r.MaxLag = *s.MaxLag; r.MaxLag == 0 {
			return r, errors.New("max_lag must be at least 1, because every new record is briefly unconsumed")
		}
	}
	if s.MaxAge != nil {
		if r.maxAge, err = human.ParseAge(*s.MaxAge); err != nil {
			return r, fmt.Errorf("max_age: %w", err)
		}
		if r.MaxAgeSeconds = r.maxAge.Seconds(); r.maxAge == 0 {
			return r, errors.New("max_age must be more than 0; omit it for no limit")
		}
	}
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

// exceeded describes each limit that makes or keeps the alert firing.
func (r *rule) exceeded(g Group, firing bool) (over []string) {
	// One state for all limits makes the alert resolve only when every value is low.
	fires := func(a inspect.Alarm, g inspect.GroupSummary) bool {
		a.ClearPercent, a.Firing = r.Below, firing
		a.Update(g)
		return a.Firing
	}
	if fires(inspect.Alarm{MaxLag: r.MaxLag}, g.GroupSummary) {
		over = append(over, fmt.Sprintf("a lag of %d records (limit %d)", g.Lag, r.MaxLag))
	}
	if fires(inspect.Alarm{MaxAge: r.maxAge}, g.GroupSummary) {
		age := cmp.Or(g.Age.Round(time.Second), g.Age)
		over = append(over, fmt.Sprintf("an unconsumed record that is %s old (limit %s)", human.Age(age), human.Age(r.maxAge)))
	}
	if limit := r.MaxDeadLetters; limit != nil {
		// An Alarm takes 0 as no limit. Here it means that any dead letter is too many.
		if *limit == 0 && g.DeadLetters > 0 || fires(inspect.Alarm{MaxLag: *limit}, inspect.GroupSummary{Lag: g.DeadLetters}) {
			over = append(over, fmt.Sprintf("%s (limit %d)", segment.Plural(g.DeadLetters, "dead letter"), *limit))
		}
	}
	return over
}

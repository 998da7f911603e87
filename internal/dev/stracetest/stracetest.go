// Package stracetest reads the output of strace for tests.
package stracetest

import (
	"fmt"
	"regexp"
	"strings"
)

// Call is one system call.
type Call struct {
	Name   string
	Args   string // the arguments as strace prints them, without the parentheses
	Result string // such as "0" or "-1 ENOENT (No such file or directory)"; "?" if it did not return
}

var (
	threadPrefix = regexp.MustCompile(`^(?:(\d+) +)?(.*)$`)
	resumed      = regexp.MustCompile(`^<\.\.\. \S+ resumed>(.*)$`)
	suspended    = regexp.MustCompile(`^(.*) <(?:unfinished|detached|pid changed to \d+) \.\.\.>$`)
	complete     = regexp.MustCompile(`^([^\s(]+)\((.*)\) += (.*)$`)
	begun        = regexp.MustCompile(`^([^\s(]+)\((.*)$`)
)

// Parse returns the calls in a file that strace -o wrote, in the order in which they began.
// With -f, strace splits a call into two lines if another thread has an event meanwhile.
// Parse joins them. It skips signals and exits, and rejects any other line.
func Parse(trace string) ([]Call, error) {
	var calls []Call
	unfinished := map[string]int{} // by thread, the index in calls
	for line := range strings.Lines(trace) {
		m := threadPrefix.FindStringSubmatch(strings.TrimRight(line, "\r\n"))
		thread, text := m[1], m[2]
		if strings.HasPrefix(text, "--- ") || strings.HasPrefix(text, "+++ ") {
			continue
		}
		at := len(calls)
		if m := resumed.FindStringSubmatch(text); m == nil {
			calls = append(calls, Call{})
		} else if i, ok := unfinished[thread]; ok {
			at, text = i, calls[i].Name+"("+calls[i].Args+m[1]
			delete(unfinished, thread)
		} else {
			return nil, fmt.Errorf("strace resumes a call that did not begin: %q", line)
		}
		if m := suspended.FindStringSubmatch(text); m != nil && begun.MatchString(m[1]) {
			m = begun.FindStringSubmatch(m[1])
			calls[at], unfinished[thread] = Call{m[1], m[2], "?"}, at
		} else if m := complete.FindStringSubmatch(text); m != nil {
			calls[at] = Call{m[1], m[2], m[3]}
		} else {
			return nil, fmt.Errorf("unexpected line from strace: %q", line)
		}
	}
	return calls, nil
}

package macshell

import (
	"fmt"
	"regexp"
	"strings"
)

// linuxOnly matches the files, programs, options and features of bash 4 that are most often
// taken for granted on Linux.
var linuxOnly = regexp.MustCompile(`/proc/|/dev/(?:full|shm)\b|\btimeout (?:-|\d+ )|\b(?:shuf|tac|nproc|setsid|mapfile|readarray) |` +
	`\b(?:sed -i |touch -d|date -d|stat -c|man -l|declare -A)|\bsource <\(|\$\{\w+(?:,,|\^\^)`)

// LinuxOnly returns the first part of a script or path that macOS is known to lack, or "".
func LinuxOnly(text string) string {
	// A flag such as --timeout or --idle-timeout is not the program.
	return linuxOnly.FindString(strings.ReplaceAll(text, "-timeout ", " "))
}

var (
	quoted = regexp.MustCompile(`(?s)\\.|'[^']*'|"(?:\\.|[^"\\])*"`)

	// These rules apply to text outside quotes.
	bareRules = []rule{
		{regexp.MustCompile(`(?m)(?:^|\s)#.*`), "an interactive zsh has no comments; move it to the prose"},
		{regexp.MustCompile(`\S {3,}\w.*`), "a description would be pasted with the command; move it to the prose"},
		{regexp.MustCompile(`(?:^|\s)=[^\s=~]\S*`), "zsh replaces =WORD with the path of a program; quote it"},
		{regexp.MustCompile(`[^\s$]\?\S*|[^\s\[]\[\S*|\w\(\)\S*|\s-\S*\*\S*`), "zsh takes it for a pattern, and fails if no file matches; quote it"},
	}
	// These rules also apply between double quotes.
	expansionRules = []rule{
		{regexp.MustCompile(`(?:^|[^$])![^\s=("]\S*`), "an interactive shell takes ! for a history event; use single quotes"},
		{regexp.MustCompile(`\$\w+(?::[a-zA-Z]|\[)`), "zsh takes it for a modifier or a subscript; put the name in braces"},
	}
)

// rule describes text that zsh reads differently from a script for sh.
type rule struct {
	pattern *regexp.Regexp
	reason  string
}

// Check returns an error if commands would probably fail when pasted into the terminal of a Mac.
// It is for examples that a test cannot run. It does not know here-documents.
func Check(commands string) error {
	if found := LinuxOnly(commands); found != "" {
		return fmt.Errorf("%q does not work on macOS", found)
	}
	bare := quoted.ReplaceAllString(commands, "_")
	expanded := quoted.ReplaceAllStringFunc(commands, func(text string) string {
		if text[0] == '"' {
			return text
		}
		return "''"
	})
	if err := apply(bareRules, bare); err != nil {
		return err
	}
	return apply(expansionRules, expanded)
}

func apply(rules []rule, text string) error {
	for _, r := range rules {
		if found := r.pattern.FindString(text); found != "" {
			return fmt.Errorf("%q: %s", strings.TrimSpace(found), r.reason)
		}
	}
	return nil
}

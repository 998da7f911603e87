package ui

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPagerCommand(t *testing.T) {
	type env = map[string]string
	for _, test := range []struct {
		flag string
		env  env
		want string
	}{
		{"auto", env{"TERM": "xterm"}, "less"},
		{"", env{"TERM": "xterm", "PAGER": "more"}, "more"},
		{"auto", env{"TERM": "xterm", "PAGER": "cat"}, ""},
		{"auto", env{"TERM": "xterm", "PAGER": ""}, ""},
		{"auto", env{"TERM": "dumb", "PAGER": "less"}, ""},
		{"auto", env{"PAGER": "less"}, ""},
		{"auto", env{"TERM": "emacs-grep", "PAGER": "less", "INSIDE_EMACS": "28.2,compile"}, ""},
		{"never", env{"TERM": "xterm", "PAGER": "less"}, ""},
		{"most -x", env{"TERM": "dumb", "PAGER": "", "INSIDE_EMACS": "vterm"}, "most -x"},
	} {
		lookup := func(name string) (string, bool) {
			value, ok := test.env[name]
			return value, ok
		}
		require.Equal(t, test.want, pagerCommand(test.flag, lookup), test)
	}
}

func TestScreenLines(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "a\n": 1, "12345\n": 1, "123456\n": 2, "\x1b[31m12345\x1b[0m\n": 1, "äöüäö\n": 1, "a\nb\n\n": 3, "12345678901": 2,
	} {
		require.Equal(t, want, screenLines([]byte(text), 5), "%q", text)
	}
}

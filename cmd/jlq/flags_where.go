package main

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/filter"
	"example.com/jlq/internal/jsonl"
	"example.com/jlq/query"
)

// whereFlag holds --where and --level, which compile to one filter.
type whereFlag struct {
	expr  string
	level jsonl.Level
}

func (f whereFlag) given() bool { return f.expr != "" || f.level != 0 }

func (f *whereFlag) add(cmd *cobra.Command) {
	f.addLevel(cmd)
	cmd.Flags().Var(parsed("EXPR", func(text string) error {
		if f.expr = text; text == "" {
			return errors.New("expected an expression")
		}
		return nil
	}), "where", `select records that match EXPR, such as '.level == "error" && .user.id > 100' (see 'jlq help filter')`)
}

func (f *whereFlag) addLevel(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("LEVEL", func(text string) (err error) {
		f.level, err = jsonl.ParseLevel(text)
		return err
	}), "level", "select records at LEVEL or above: trace, debug, info, notice, warn, error or fatal")
}

// text returns the expression for both flags.
func (f whereFlag) text() string {
	level := fmt.Sprintf("level() >= %q", f.level)
	switch {
	case f.level == 0:
		return f.expr
	case f.expr == "":
		return level
	}
	return "(" + f.expr + ") && " + level
}

func (f whereFlag) compile(cmd *cobra.Command) (*query.Filter, error) {
	now := zoneOf(cmd).now()
	// The user's text is compiled alone first, so that an error points into it.
	compiled, err := query.CompileFilter(cmp.Or(f.expr, f.text()), now)
	if err == nil && f.level != 0 {
		compiled, err = query.CompileFilter(f.text(), now)
	}
	if e, ok := errors.AsType[*filter.Error](err); ok {
		return nil, &codeError{exitFilter, &usageError{errors.New(e.String()), "run 'jlq help filter' for the syntax"}}
	}
	return compiled, err
}

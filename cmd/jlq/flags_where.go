package main

import (
	"errors"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/filter"
	"example.com/jlq/query"
)

// whereFlag is a filter expression.
type whereFlag struct{ expr string }

func (f whereFlag) given() bool { return f.expr != "" }

func (f *whereFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("EXPR", func(text string) error {
		if f.expr = text; text == "" {
			return errors.New("expected an expression")
		}
		return nil
	}), "where", `select records that match EXPR, such as '.level == "error" && .user.id > 100' (see 'jlq help filter')`)
}

func (f whereFlag) compile(cmd *cobra.Command) (*query.Filter, error) {
	compiled, err := query.CompileFilter(f.expr, zoneOf(cmd).now())
	if e, ok := errors.AsType[*filter.Error](err); ok {
		return nil, &codeError{exitFilter, &usageError{errors.New(e.String()), "run 'jlq help filter' for the syntax"}}
	}
	return compiled, err
}

package main

import (
	"errors"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/query"
)

// whereFlag holds --where and --level, which compile to one filter.
type whereFlag struct{ grammar.Where }

func (f *whereFlag) add(cmd *cobra.Command) {
	f.addLevel(cmd)
	cmd.Flags().Var(parsed("EXPR", func(text string) error {
		f.Exprs = append(f.Exprs, text)
		if text == "" {
			return errors.New("expected an expression")
		}
		return nil
	}), "where", `select records that match EXPR, such as 'level() == "error" && .user.id > 100' (see 'jlq help filter'); if repeated, all must match`)
}

func (f *whereFlag) addLevel(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("LEVEL", func(text string) (err error) {
		f.Level, err = jsonl.ParseLevel(text)
		return err
	}), "level", "select records at LEVEL or above: trace, debug, info, notice, warn, error or fatal")
}

func (f whereFlag) compile(cmd *cobra.Command) (*query.Filter, error) {
	compiled, err := f.Compile(zoneOf(cmd).now())
	if e, ok := errors.AsType[*filter.Error](err); ok {
		return nil, &codeError{exitFilter, &usageError{errors.New(e.String()), "run 'jlq help filter' for the syntax"}}
	}
	return compiled, err
}

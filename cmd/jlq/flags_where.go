package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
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
	}), "where", `select records that match EXPR, such as 'service=payments user.id=7' or '.ms > 100' (see 'jlq help filter'); if repeated, all must match`)
}

func (f *whereFlag) addLevel(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("LEVEL", func(text string) (err error) {
		f.Level, err = jsonl.ParseLevel(text)
		return err
	}), "level", "select records at LEVEL or above: trace, debug, info, notice, warn, error or fatal")
}

func (f whereFlag) compile(cmd *cobra.Command) (*query.Filter, error) {
	compiled, err := f.Compile(zoneOf(cmd).now())
	if err != nil {
		return nil, filterError(err)
	}
	expression := private.Of(compiled).Compiled()
	if cmd.Flags().Lookup("time-field") != nil {
		expression.UseZoneOf(timeFieldOf(cmd).TimeField)
	}
	return compiled, assumeZone(cmd, expression.TimeTexts())
}

// compileFull is like compile, but refuses the short form. A pair stands for several types and paths, which the user
// should see before a change that cannot be undone.
func (f whereFlag) compileFull(cmd *cobra.Command) (*query.Filter, error) {
	compiled, err := f.compile(cmd)
	if err != nil {
		return nil, err
	}
	for _, text := range f.Exprs {
		if full := (grammar.Where{Exprs: []string{text}}).Text(); full != text {
			refusal := fmt.Errorf("%s: --where needs a full expression, but %s has KEY=VALUE pairs", cmd.Name(), human.ShellQuote(text))
			return nil, &codeError{exitFilter, &usageError{refusal, "its full form is --where " + human.ShellQuote(full)}}
		}
	}
	return compiled, nil
}

// filterError gives a syntax error its caret, its exit code and a hint. It returns any other err unchanged.
func filterError(err error) error {
	if e, ok := errors.AsType[*filter.Error](err); ok {
		const hint = "run 'jlq help filter' for the syntax; a jq program needs --jq"
		return &codeError{exitFilter, &usageError{errors.New(e.String()), hint}}
	}
	return err
}

package main

import (
	"github.com/spf13/cobra"

	"example.com/jlq/reader"
)

// addTime registers f as --time-field, together with --time-layout.
func (f *fieldFlag) addTime(cmd *cobra.Command, usage string) {
	f.add(cmd, "time-field", usage)
	cmd.Flags().String("time-layout", "", "the `LAYOUT` of the timestamp, such as '%d/%m/%Y %H:%M:%S' (default: detected; see 'jlq help time')")
}

// settleLayout adds --time-layout to the value of --time-field, which carries both from here on.
func settleLayout(cmd *cobra.Command) error {
	layout := cmd.Flags().Lookup("time-layout")
	if layout == nil || !layout.Changed {
		return nil
	}
	if layout.Value.String() == "" {
		return badUsage(cmd, "--time-layout: the value is empty")
	}
	field := cmd.Flags().Lookup("time-field").Value.(*fieldFlag)
	both, err := reader.TimeField(string(*field), layout.Value.String())
	if err != nil {
		return badUsage(cmd, "--time-layout: %w", err)
	}
	*field = fieldFlag(both)
	return nil
}

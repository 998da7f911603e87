package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// badUsage returns a usage error that names the command and points to its help.
func badUsage(cmd *cobra.Command, format string, args ...any) error {
	name := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	return &usageError{err: fmt.Errorf("%s: %w", name, fmt.Errorf(format, args...)), hint: seeHelp(cmd)}
}

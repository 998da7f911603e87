package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/help"
)

func (a *app) manCmd() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "man [COMMAND…]",
		Short: "print or install manual pages",
		Long: `man prints the manual page of a command in roff format, or the main page if no command is
given. With --dir, it writes all pages to a directory: jlq.1, jlq-append.1 and so on.

The output is reproducible. Pages have a date only if SOURCE_DATE_EPOCH is set.`,
		Example: `  jlq man append > jlq-append.1 && man ./jlq-append.1
  jlq man --dir ~/.local/share/man/man1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			source, date := "jlq", ""
			if version, _ := buildVersion(); version != development {
				source += " " + version
			}
			if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
				seconds, err := strconv.ParseInt(epoch, 10, 64)
				if err != nil {
					return usagef("man: SOURCE_DATE_EPOCH=%s: want seconds since 1970", epoch)
				}
				date = time.Unix(seconds, 0).UTC().Format(time.DateOnly)
			}
			if dir == "" {
				about, rest, err := cmd.Root().Find(args)
				if err != nil || len(rest) > 0 {
					return unknownCommand(about, rest)
				}
				return a.out.WriteLine([]byte(help.Man(about, source, date)), "")
			}
			if len(args) > 0 {
				return &usageError{errors.New("man: --dir writes all pages and cannot be used with a COMMAND"), seeHelp(cmd)}
			}
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return err
			}
			for _, about := range help.Commands(cmd.Root()) {
				path := filepath.Join(dir, help.PageName(about)+".1")
				if err := os.WriteFile(path, []byte(help.Man(about, source, date)), 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "write all pages to `DIR`, creating it if necessary")
	return cmd
}

package main

import (
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/topic"
)

func (a *app) topicListCmd() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list [DIR]",
		Short:   "list the topics in a directory",
		Long:    "list prints the topics directly inside DIR, which defaults to the current directory.\nDIR may be the URL of a cluster.\nThe exit code is 1 if there are no topics, and 4 if a topic.json is damaged.",
		Example: "  jlq topic list /var/lib/jlq\n  jlq topic list --json | jq -r .name",
		Args:    wantArgs(0, 1, "at most one DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			root := "."
			if len(args) > 0 {
				root = args[0]
			}
			found, err := topic.List(root, nil)
			if err != nil {
				return err
			}
			t := ui.NewTable("lrrrl")
			t.Add("topic", "partitions", "hidden", "deleted", "path")
			failed := exitOK
			for _, l := range found {
				out := struct {
					Path string `json:"path"`
					topic.Meta
					Error string `json:"error,omitempty"`
				}{Path: l.Dir, Meta: l.Meta}
				if l.Err != nil {
					out.Error = l.Err.Error()
					a.complain(l.Err)
					failed = max(failed, exitCode(l.Err))
				}
				if asJSON {
					if err := a.out.WriteJSON(out); err != nil {
						return err
					}
				} else if l.Err == nil {
					hidden := slices.Concat(l.Meta.Hidden.Producers, l.Meta.Hidden.Consumers)
					slices.Sort(hidden)
					t.Add(l.Meta.Name, ui.Int(len(l.Meta.All())), ui.Int(len(slices.Compact(hidden))), ui.Int(len(l.Meta.Deleted)), l.Dir)
				}
			}
			switch {
			case len(found) == 0:
				return missing("%s: no topics", root)
			case !asJSON && t.Len() > 1:
				if err := a.out.WriteText(t.Text("")); err != nil {
					return err
				}
			}
			if failed != exitOK {
				return silent(failed)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per topic")
	return cmd
}

// Package complete implements shell completion for jlq: the script for each shell,
// and the candidates for arguments and flags.
//
// Candidates can come from the log named earlier on the command line. A log that
// cannot be read in time yields fewer candidates, never an error.
package complete

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/group"
	"example.com/jlq/internal/record/fieldstats"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

const (
	sampleRecords  = 100 // read at each end of a log to find field names
	maxRecordBytes = 1 << 20

	noFiles = cobra.ShellCompDirectiveNoFileComp
	noSpace = noFiles | cobra.ShellCompDirectiveNoSpace
)

// flagKinds maps flag names to the kind of their value; see candidates.
var flagKinds = map[string]string{
	"offset": "OFFSET", "before": "OFFSET", "where": "EXPR", "group": "GROUP",
	"fields": "FIELDS", "time-field": "FIELDS", "key": "FIELDS", "tag-field": "FIELDS", "by": "FIELDS", "stats": "FIELDS",
	"distinct": "FIELDS", "share": "EXPR",
	"since": "TIME", "until": "TIME", "zone": "ZONE", "level": "LEVEL", "unset": "SETTINGS",
}

// Register adds completion to the arguments and flags of cmd. choices returns the
// values of an enumerated flag, and nil for other flags. timeout limits the time
// spent reading a log for one key press.
func Register(cmd *cobra.Command, timeout time.Duration, choices func(pflag.Value) []string) {
	kinds := argKinds(cmd.Use)
	offer := func(kind string) cobra.CompletionFunc {
		return func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 && slices.Index(kinds, "PATTERN") == 0 {
				args = args[1:]
			}
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			return candidates(ctx, cmd.Root(), kind, args, typed)
		}
	}
	if len(cmd.ValidArgs) == 0 {
		cmd.ValidArgsFunction = func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			last := len(kinds) - 1
			if slices.Equal(kinds, []string{"LOG…", "OFFSET|@TIME|ID"}) { // another log, or a time
				if len(args) > 0 && strings.HasPrefix(typed, "@") {
					return offer(kinds[last])(cmd, args, typed)
				}
				return offer("LOG")(cmd, args, typed)
			}
			if last < 0 || cmd.HasSubCommands() || len(args) > last && !strings.Contains(kinds[last], "…") {
				return nil, noFiles
			}
			return offer(kinds[min(len(args), last)])(cmd, args, typed)
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		// Registration fails only if the flag has a completion already, which then applies.
		if values := choices(f.Value); values != nil {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(values, noFiles))
		} else if kind, ok := flagKinds[f.Name]; ok {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, offer(kind))
		}
	})
}

// argKinds returns the placeholders of the positional arguments in a usage line.
func argKinds(use string) (kinds []string) {
	words := strings.Fields(use)
	for i := 1; i < len(words); i++ {
		if word := strings.Trim(words[i], "[]{}|"); strings.HasPrefix(word, "-") {
			i++ // skip the flag's value too
		} else if word != "" {
			kinds = append(kinds, strings.TrimRight(word, "|-"))
		}
	}
	return kinds
}

// candidates returns the completions for a placeholder. args are the preceding
// arguments, starting with the log. A tab separates a candidate from its description.
func candidates(ctx context.Context, root *cobra.Command, kind string, args []string, typed string) (offers []string, _ cobra.ShellCompDirective) {
	switch kind {
	case "LOG", "LOG…", "FILE":
		rotated := strings.Fields("gz zst bz2 xz 1 2 3 4 5 6 7 8 9")
		return append(help.LogExtensions(), rotated...), cobra.ShellCompDirectiveFilterFileExt
	case "FILE…", "FROM", "PROOF":
		return nil, cobra.ShellCompDirectiveDefault
	case "TOPIC", "DIR":
		return nil, cobra.ShellCompDirectiveFilterDirs
	case "OFFSET", "OFFSET…", "OFFSET|@TIME|ID":
		return offsets(ctx, args)
	case "EXPR":
		return prefixed(typed[:strings.LastIndexAny(typed, " \t(!&|=<>")+1]+".", fields(ctx, args)), noSpace
	case "FIELDS":
		return prefixed(typed[:strings.LastIndexByte(typed, ',')+1], fields(ctx, args)), noSpace
	case "SETTINGS":
		offers = prefixed(typed[:strings.LastIndexByte(typed, ',')+1], strings.Split(partition.AllSettings.String(), ","))
	case "TIME":
		offers = times()
	case "@TIME…":
		offers = prefixed("@", times())
	case "LEVEL":
		for level := jsonl.LevelTrace; level <= jsonl.LevelFatal; level++ {
			offers = append(offers, level.String())
		}
	case "ZONE":
		offers = []string{"UTC", "local\tthis machine's time zone"}
	case "GROUP":
		if len(args) > 0 {
			names, _ := group.List(args[0], nil) // an error leaves nothing to offer
			offers = withoutShellSyntax(names)
		}
	case "COMMAND…", "COMMAND…|TOPIC":
		if parent, rest, err := root.Find(args); err == nil && len(rest) == 0 {
			for _, sub := range help.Subcommands(parent) {
				offers = append(offers, sub.Name()+"\t"+sub.Short)
			}
		}
		if kind != "COMMAND…" && len(args) == 0 {
			for _, t := range help.Topics() {
				offers = append(offers, t.Name+"\t"+t.Summary)
			}
		}
	}
	return offers, noFiles
}

func prefixed(prefix string, words []string) []string {
	for i := range words {
		words[i] = prefix + words[i]
	}
	return words
}

// withoutShellSyntax removes the names that are unsafe to offer. A shell may
// insert a candidate without quoting it, and the completion scripts evaluate the
// command line on the next Tab.
func withoutShellSyntax(names []string) []string {
	inert := regexp.MustCompile(`^[\w.-]+$`)
	return slices.DeleteFunc(names, func(name string) bool { return !inert.MatchString(name) })
}

func times() []string {
	return []string{"-15m\t15 minutes ago", "-1h\tan hour ago", "-1d\ta day ago", "now",
		"today\tthe start of today", "yesterday\tthe start of yesterday", time.Now().Format(time.DateOnly) + "\ttoday's date"}
}

// offsets returns the keywords of the range syntax, and the bounds or partitions
// of the log args[0].
func offsets(ctx context.Context, args []string) ([]string, cobra.ShellCompDirective) {
	offers := []string{"start\tthe first record", "end\tafter the last record", "-1\tthe last record", "-10\tthe last ten records",
		"@now", "@-1h\tan hour ago", "@-1d\ta day ago"}
	if len(args) == 0 {
		return offers, noFiles
	}
	if meta, err := topicfile.Read(store.Resolve(nil, args[0])); err == nil {
		// Read rejects a topic name that holds shell syntax.
		for _, n := range meta.All() {
			offers = append(offers, fmt.Sprintf("%s-%d@\tin partition %[2]d", meta.Name, n))
		}
		return offers, noSpace
	}
	withLog(ctx, args[0], func(log *reader.Log) {
		if start, next, err := log.Bounds(ctx); err == nil && next > start {
			offers = append(offers, fmt.Sprintf("%d\tthe last offset", next-1))
			if start > 0 {
				offers = append(offers, fmt.Sprintf("%d\tthe first retained offset", start))
			}
		}
	})
	return offers, noFiles
}

// fields returns the field paths, without the leading dot, of the first and last
// records of the log args[0].
func fields(ctx context.Context, args []string) (paths []string) {
	if len(args) == 0 {
		return nil
	}
	p := fieldstats.New(fieldstats.MaxPaths / 10)
	sample := func(log *reader.Log) {
		for _, r := range []*reader.Reader{log.Reader(reader.Earliest), log.Tail(sampleRecords)} {
			n := 0
			for rec, err := range r.Records() {
				n++
				if err != nil || n > sampleRecords || ctx.Err() != nil {
					break
				}
				if data := jsonl.SkipBOM(rec.Data); jsonl.CheckStrict(data, maxRecordBytes) == nil {
					p.Add(data)
				}
			}
		}
	}
	if meta, err := topicfile.Read(store.Resolve(nil, args[0])); err == nil {
		for _, n := range meta.All() {
			withLog(ctx, topic.PartitionPath(args[0], n), sample)
		}
	} else {
		withLog(ctx, args[0], sample)
	}
	for _, f := range p.Fields() {
		paths = append(paths, strings.TrimPrefix(f.Path, "."))
	}
	return withoutShellSyntax(paths)
}

// withLog calls read if the log can be opened. Its reads fail once ctx is done.
func withLog(ctx context.Context, path string, read func(*reader.Log)) {
	if ctx.Err() != nil {
		return
	}
	// A warning would be printed into the command line that is being typed.
	if log, err := reader.Open(path, &reader.Options{MaxRecordBytes: maxRecordBytes, Notify: func(*reader.Notice) {}}); err == nil {
		defer log.Close()
		read(log.View(ctx, reader.ViewOptions{}))
	}
}

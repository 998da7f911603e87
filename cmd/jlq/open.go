package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// source is the logs that a command has opened for reading.
type source struct {
	*query.Source
	path     string          // names the source in messages
	names    []string        // the name of each LOG argument in messages
	opened   []*query.Source // what must be closed: the source of each LOG argument, and then any temporary copy
	pipes    []*pipeInput
	inputs   []query.Input
	counting []*ui.Counting
	closed   bool
	isSet    bool // the logs come and go, and the query adds each to names and opened
}

var errStdinTwice = usagef("stdin can be read only once; give - once")

// open opens the log, topic or stream at path, or its partition id if that is not nil.
// The caller must call finish.
func (a *app) open(path string, id *topic.ID, f readFlags) (*source, error) {
	return a.openAll([]string{path}, id, f)
}

// openAll is like open for any number of paths. It warns of records that a read will not show.
func (a *app) openAll(paths []string, id *topic.ID, f readFlags) (_ *source, err error) {
	s := &source{}
	defer func() {
		if err != nil {
			err = cmp.Or(err, s.close())
		}
	}()
	logger := a.logger()
	ofSmall := f.options() // Small files share these options, because counting their lines needs no progress bar.
	ofSmall.Logger = logger
	for i, path := range paths {
		if len(paths) == 1 && path != stdinArg && (id != nil || !hasFiles(path)) {
			loc, _, err := within(store.Resolve(nil, path), id)
			if err != nil {
				return nil, err
			}
			path = loc.Given()
		}
		if err := a.refuseOutput(path); err != nil {
			return nil, err
		}
		if a.isStdin(path) && slices.Contains(paths[:i], stdinArg) {
			return nil, errStdinTwice
		}
		opts := ofSmall
		if !a.isSmall(path, ofSmall) {
			counting := a.ui.Counting(path)
			opts, s.counting = f.optionsWith(logger, counting), append(s.counting, counting)
		}
		name, log, err := a.openLog(s, path, opts)
		othersRemain := len(s.opened) > 0 || i < len(paths)-1
		if f.partial && othersRemain && errors.Is(err, fs.ErrPermission) && hasFiles(paths[i]) {
			a.leaveOut(paths[i], err)
			continue
		}
		if err != nil {
			return nil, noLog(store.Resolve(nil, path), err)
		}
		if a.listsLogs {
			private.Of(log).SetListed()
		}
		s.names, s.opened = append(s.names, name), append(s.opened, log)
		if log.Topic() != nil {
			meta := log.Topic().Meta()
			for _, i := range meta.Hidden.Consumers {
				a.warn(notice.PartitionHidden, path, "partition %d is hidden from consumers and not shown; read it with -o %s-%d@OFFSET", i, meta.Name, i)
			}
		}
	}
	s.Source, s.path = query.Union(s.opened...), ui.Count(len(s.opened), "log")
	inputs := private.Of(s.Source).Inputs
	if len(s.opened) == 1 { // A command may use the Log of its only input.
		s.path, inputs = s.names[0], s.Inputs
	}
	s.inputs, err = inputs()
	if err != nil {
		return nil, s.explain(err)
	}
	if kind := frame.Kind(f.input.value); kind.Envelope() || kind == frame.Array || kind == frame.Python {
		if i := slices.IndexFunc(s.inputs, func(in query.Input) bool { return in.Log != nil && !private.Of(in.Log).Local().Plain }); i >= 0 {
			path := s.names[s.inputs[i].Source]
			a.warn(notice.InputAmbiguous, path, "ignoring --input, which does not apply to partitions and topics; use: jlq cat %s | jlq ... --input %s", human.ShellPath(path), kind)
		}
	}
	return s, nil
}

// optionsWith returns the options for opening one LOG. counting shows its progress, unless f has another way.
func (f *readFlags) optionsWith(logger *slog.Logger, counting *ui.Counting) *query.Options {
	opts := f.options()
	opts.Logger = logger
	if opts.Counting == nil {
		opts.Counting = counting.Set
	}
	return opts
}

// isSmall reports whether a LOG is a file that a query with opts scans as a whole.
func (a *app) isSmall(path string, opts *query.Options) bool {
	return private.Of(opts).IsSmall(a.files.Get(path))
}

// openLog opens any kind of LOG, and also returns its name in messages. If it is a pipe, s gets that pipe to close.
func (a *app) openLog(s *source, path string, opts *query.Options) (name string, log *query.Source, err error) {
	if file := a.files.Get(path); file != nil {
		log = new(query.Source)
		return path, log, private.Of(log).OpenListed(file, opts)
	}
	switch pipe := a.openPipe(path); {
	case pipe != nil:
		name, s.pipes = pipe.name, append(s.pipes, pipe)
		log, err = query.FromReader(name, pipe, opts)
	case a.isStdin(path):
		name = stdinName
		log, err = query.FromReader(name, a.stdin, opts)
	default:
		name = path
		log, err = query.Open(path, opts)
	}
	return name, log, err
}

// isStream reports whether path would be read as a stream. It is false for a log that
// cannot be opened, so that the caller's own attempt reports the cause.
func (a *app) isStream(path string, f readFlags) bool {
	s, err := query.Open(path, f.options())
	return err == nil && s.Close() == nil && s.Streamed() || a.isStdin(path)
}

// openSeekable is like open, but decodes a stream into a temporary file, so that each
// input has a Log with its records.
func (a *app) openSeekable(ctx context.Context, path string, id *topic.ID, f readFlags) (*source, error) {
	s, err := a.open(path, id, f)
	if err != nil {
		return nil, err
	}
	if err := a.spool(ctx, s); err != nil {
		return nil, s.finish(err)
	}
	return s, nil
}

// spool replaces the streams of s by temporary files.
func (a *app) spool(ctx context.Context, s *source) error {
	if !s.Streamed() {
		return nil
	}
	events := render.NewEvents(a.ui, s.path, s.size, false)
	defer events.Finish()
	spooled, err := s.Spool(ctx, events.Notify)
	if err == nil {
		s.Source, s.opened = spooled, append(s.opened, spooled)
		s.inputs, err = spooled.Inputs()
	}
	return cmp.Or(err, a.shutdown.interrupted())
}

func (s *source) close() (err error) {
	if s.closed {
		return nil
	}
	s.closed = true
	for _, log := range s.opened {
		err = cmp.Or(err, log.Close())
	}
	for _, pipe := range s.pipes {
		err = cmp.Or(err, pipe.Close())
	}
	return err
}

// hasPipe reports whether reading may wait for another program.
func (s *source) hasPipe() bool {
	return slices.ContainsFunc(s.inputs, func(in query.Input) bool { return in.Log == nil && !s.isSmall(in) })
}

// isSmall reports whether an input is a small file, which may have no Log although it is no pipe.
func (s *source) isSmall(in query.Input) bool {
	_, small := private.Of(s.opened[in.Source]).SmallBytes()
	return small
}

// finish closes the source and returns the command's result, given that of the read.
func (s *source) finish(err error) error {
	if err = cmp.Or(s.explain(err), s.close()); err == nil {
		for _, counting := range s.counting {
			counting.Hint()
		}
	}
	return err
}

// size returns the total size of the records in bytes, or -1 if it is unknown.
func (s *source) size() (n int64) {
	if s.Streamed() {
		return -1
	}
	for _, in := range s.inputs {
		if size, small := private.Of(s.opened[in.Source]).SmallBytes(); small {
			n += size
			continue
		}
		for _, segment := range in.Log.Info().Segments {
			n += segment.Bytes
		}
	}
	return n
}

const (
	stdinArg  = "-"
	stdinName = "stdin"

	logsHelp = `LOG may be compressed, a FIFO, or - for stdin, which is the default if stdin is piped.
Several LOGs are read as one log. See 'jlq help input' for their order and the formats.`
)

// piped reports whether stdin supplies data, unlike a terminal or /dev/null.
func (a *app) piped() bool {
	if file, ok := a.stdin.(*os.File); ok {
		info, err := file.Stat()
		return err == nil && info.Mode()&fs.ModeCharDevice == 0
	}
	return a.stdin != nil
}

// isStdin reports whether a LOG stands for stdin rather than for a log named "-".
func (a *app) isStdin(path string) bool { return path == stdinArg && (a.piped() || !exists(path)) }

// logName returns the name of a LOG in messages.
func (a *app) logName(path string) string {
	if a.isStdin(path) {
		return stdinName
	}
	return path
}

// wantLogs accepts any number of logs, or none if stdin is piped.
func (a *app) wantLogs(cmd *cobra.Command, args []string) error {
	return wantArgs(1, -1, "a LOG or piped input")(cmd, a.orStdin(args))
}

// orStdin supplies a missing LOG if stdin is piped.
func (a *app) orStdin(logs []string) []string {
	if len(logs) == 0 && a.piped() {
		return []string{stdinArg}
	}
	return logs
}

// stdinFirst makes LOG optional in a command that takes "LOG POSITION…".
func (a *app) stdinFirst(cmd *cobra.Command) {
	complete := func(args []string) []string {
		for _, arg := range args {
			if _, err := query.ParseRange(arg, time.Now()); err != nil || exists(arg) {
				return args
			}
		}
		return append(a.orStdin(nil), args...)
	}
	check, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, complete(args)) }
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, complete(args)) }
}

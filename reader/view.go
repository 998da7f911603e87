package reader

import "context"

// ViewOptions holds the settings that can differ between views of one log. A
// field replaces any [Options] field of the same name, even if it is zero.
type ViewOptions struct {
	Skip      func(Damage) error
	SkipLarge func(Damage) error
	RejectNUL bool
	Checksums bool

	// Unordered is called when a search by time finds that a large log is not in time
	// order, before it scans the log instead. The reason is a message for the user and
	// starts with the log's path. If Unordered returns an error, the search stops and
	// returns it. If Unordered is nil, the reason goes to Options.Logger as a warning.
	Unordered func(reason error) error

	// Missed is called when a follower of a plain file may have missed records, because
	// the file was rewritten or a rotated file is gone. The reason is like that of
	// Unordered. If Missed is nil, it goes to Options.Logger as a warning.
	Missed func(reason error)

	// LostEnd receives the error of [Log.CheckEnd], in place of its caller or of the sequence
	// or search that found it. If LostEnd returns nil, they treat the last readable record as
	// the end of the log. It may be called concurrently, and repeatedly for one loss. Index
	// entries without records are ordinary damage to a sequence, and go to Skip.
	LostEnd func(Damage) error
}

// View returns a Log that shares the open files, caches and statistics of l but has
// its own context and damage policy. Once ctx is done, reads through the view fail
// with the context's cause, at the latest after the current block.
//
// View does no I/O, so a program can create one per query. A view is valid until
// the original Log is closed. Closing a view has no effect.
func (l *Log) View(ctx context.Context, opts ViewOptions) *Log {
	v := Log{shared: l.shared, opts: l.opts, ctx: ctx, isView: true, unordered: opts.Unordered, onMissed: opts.Missed, lostEnd: opts.LostEnd}
	v.opts.Skip, v.opts.SkipLarge = opts.Skip, opts.SkipLarge
	v.opts.RejectNUL, v.opts.Checksums = opts.RejectNUL, opts.Checksums
	return l.source.view(v)
}

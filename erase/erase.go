// Package erase removes records, or a text within them, from a local partition or topic. Every offset and byte
// position stays, so consumer groups, cursors and running readers continue. [Run] does the work of "jlq erase".
//
// Erasure does not reach freed disk blocks, snapshots, copies of the log, or what consumers have read. Hashes of a
// record remain in audit logs, saved positions and idempotency keys, and can confirm a guess of that record.
package erase

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// ErrIncomplete is matched by the error of a [Run] that could not test some records with Selection.Where, or could not
// mask Selection.Text in them. It is also matched if a file that Run cannot change, such as an editor's backup in the
// log's directory, keeps what was erased. The [Report] lists those. It is matched too after a warning that the search may
// have missed records. Unless the error also matches [ErrWarned], Run has handled all other records.
var ErrIncomplete = errors.New("some of what was to be erased may remain")

// Selection says what to erase. Exactly one field must be set.
type Selection struct {
	// Ranges selects whole records by offset. A range is clamped to the log, unless it is Single: it then names one
	// record, which must exist. A Single time selects only a record with that time, if there is one. A range of offsets
	// or times also selects the dead letters of its trimmed records. In a topic, each range must name its partition.
	// In a log that is out of order, a range of times also selects the records that were stored late. If the time of
	// such a record is in doubt, it stays, and the erasure counts as incomplete.
	Ranges []query.Range

	// Where selects the whole records that match.
	Where *query.Filter

	// Text selects its occurrences in JSON strings, however they are escaped, and in lines that are not JSON. Each
	// becomes as many asterisks as it has stored bytes. An accented letter matches both as one character and with
	// combining marks. An audit log does not allow Text.
	Text string
}

// Options configures [Run]. Nil selects a dry run.
type Options struct {
	privateKey //lint:ignore U1000 private.Of uses it

	Execute bool   // change the log; otherwise Run only reports what it would do
	Reason  string // is stored with the offsets and the time; it must not contain Selection.Text

	// IgnoreWarnings erases what is selected although Run would otherwise fail with [ErrWarned]. A warning then causes
	// no [ErrIncomplete] either.
	IgnoreWarnings bool

	// SigningKey signs the erasure. An audit log needs it with Execute, and any other log refuses it.
	SigningKey *partition.SigningKey

	Times        reader.TimeRange // the settings of the search for a time in Selection.Ranges
	AllowNetwork bool             // as in [partition.Options]

	// Progress, if not nil, receives the bytes that were searched for Where or Text, and the size of the log. It
	// then starts again with the bytes of the segments that change in each partition. Calls do not overlap.
	Progress func(done, total int64)
	// Logger receives warnings, such as that no record has a field of Where. Nil discards them.
	Logger *slog.Logger

	fs vfs.FS // replaces the file system in tests
}

// Run erases what is selected from the partition or topic in the directory path, from its dead letters and from its
// quarantine files. An erased record becomes a blank line of the same length. The log remembers the offsets, the time
// and the reason, but not the text or the filter.
//
// Run changes no record until it has searched every partition, and fails if it meets damage or a file that it may not
// write. After any error or crash, the same call finishes the work. Selecting nothing is not an error. With an error,
// the report covers what was done before it.
//
// Run also fails before any change, even in a dry run, if a record is selected only because a field is missing or has
// another type, or because of a doubtful time or level. The error then says how a filter can state the
// intent. A string such as "7" is of another type than 7, unless the filter reads it with number().
//
// If [time.Local] is not UTC, Run does not assume that it is the zone of a record's time. It fails at a time without a
// zone, unless opts.Times.Field is FIELD@ZONE for a range, or the filter was compiled with a time in another location.
//
// Unless opts.IgnoreWarnings is set, Run fails with [ErrWarned] if the selection looks like a slip: a range with two zero
// bounds, a search for an empty text, or a cutoff that lies in the future or has an age of zero. It does the same if
// the search warns that it may have selected the wrong records, or if it would sign a mirror's backup. The report is then
// that of a dry run. If the search may only have missed some records, Run erases the others and fails with [ErrIncomplete].
//
// Readers, shared writers and consumers can keep running. If another kind of writer has selected records in its active
// segment, Run erases the others, and returns an error that matches [partition.ErrLocked].
func Run(ctx context.Context, path string, what Selection, opts *Options) (Report, error) {
	j := &job{Selection: what, time: time.Now().UTC().Truncate(time.Second), room: erasure.MaxItems}
	if opts != nil {
		j.Options = *opts
	}
	if err := j.check(); err != nil {
		return Report{}, err
	}
	if !j.IgnoreWarnings {
		if err := j.refuseSlips(); err != nil {
			return Report{}, err
		}
	}
	parts, err := j.partitions(store.Resolve(j.fs, path))
	if err != nil {
		return Report{}, err
	}
	for _, p := range parts {
		if err := p.prepare(ctx); err != nil {
			return Report{}, err
		}
	}
	if err := j.searchAll(ctx, parts); err != nil {
		return Report{}, err
	}
	var errs []error
	if err := j.heedWarnings(parts); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", path, err))
		j.Execute = false
	}
	for _, p := range parts {
		if err := p.checkAccess(ctx); err != nil {
			return Report{}, err
		}
	}
	errs = append(errs, j.findTopicStrays(), j.findGroupNames())

	// A failure in one partition does not keep the secret in the others.
	var report Report
	for _, p := range parts {
		errs = append(errs, p.apply(ctx))
		report.Partitions = append(report.Partitions, p.Partition)
		if ctx.Err() != nil {
			return report, context.Cause(ctx)
		}
	}
	if report.Found() {
		errs = append(errs, j.findMirrors())
	}
	report.Unreached = j.unreached
	if j.Execute && len(j.keepers) > 0 {
		errs = append(errs, fmt.Errorf("%s: %w: erase cannot change %s, so remove the data there yourself", path, ErrIncomplete, strings.Join(j.keepers, ", ")))
	} else if j.incomplete {
		errs = append(errs, fmt.Errorf("%s: %w", path, ErrIncomplete))
	}
	return report, errors.Join(errs...)
}

// job is the state of one call of [Run].
type job struct {
	Selection
	Options
	time  time.Time
	paths offsets.Paths // of the partition or topic that was named
	room  int           // how many more ranges and masks may be held in memory

	searched, size int64 // for Progress
	unreached      []Unreached
	keepers        []string // the paths of the unreached files that hold what is selected
	incomplete     bool
	doubt          notice.Code // the first warning that the wrong records may be selected
	mayHaveMissed  bool        // a warning says that records may have been left out
	absent         []string    // the fields of Where that some partition of a topic lacks
}

// check rejects a selection that is empty or ambiguous. No error quotes the text.
func (j *job) check() error {
	forms := 0
	for _, set := range []bool{len(j.Ranges) > 0, j.Where != nil, j.Text != ""} {
		if set {
			forms++
		}
	}
	switch {
	case forms != 1:
		return errors.New("erase: select either offsets, a filter or a text")
	case !utf8.ValidString(j.Reason) || len(j.Reason) > maxReason:
		return fmt.Errorf("erase: the reason must be UTF-8 of at most %d bytes", maxReason)
	case j.Text == "":
		return nil
	case strings.Trim(j.Text, "*") == "":
		return errors.New("erase: the text has only asterisks, which would replace themselves")
	case !utf8.ValidString(j.Text):
		return errors.New("erase: the text is not valid UTF-8; erase the whole records instead")
	case mentions(j.Reason, j.Text):
		return errors.New("erase: the reason contains the text, and the log stores the reason; give another one")
	}
	return nil
}

// maxReason keeps the list of erasures small, because readers load all of it.
const maxReason = 1024

// partitions returns the partitions of the log at loc that the selection concerns.
func (j *job) partitions(loc store.Location) (parts []*part, err error) {
	path := loc.Path()
	if !loc.Can(store.Segments) {
		return nil, loc.Error("erase", errors.New("only a local log can be changed; mirror it to a directory, erase there, and replace it by a mirror of that"))
	}
	j.fs = loc.FS()
	j.paths, err = offsets.Locate(loc)
	if err != nil {
		return nil, err
	}
	if j.paths.Plain && segment.OwnedByPartition(j.fs, path) {
		return nil, loc.Error("erase", errors.New("is a file of a partition; use the partition directory instead"))
	} else if j.paths.Plain {
		return nil, fmt.Errorf("%s: %w", path, partition.ErrNoSegments)
	}
	dirs, numbers := map[int]string{j.paths.Partition: path}, []int{j.paths.Partition}
	if j.paths.Partition < 0 {
		meta, err := topicfile.Read(loc)
		if err != nil {
			return nil, err
		}
		dirs, numbers = map[int]string{}, meta.All()
		for _, n := range numbers {
			dirs[n] = topic.PartitionPath(path, n)
		}
	}
	ranges := map[int][]query.Range{}
	for _, r := range j.Ranges {
		n := j.paths.Partition
		if id := r.Partition; id != nil {
			if n = id.Partition; id.Topic != j.paths.Topic || dirs[n] == "" {
				return nil, fmt.Errorf("%s has no partition %s", path, offsets.Paths{Topic: id.Topic}.Key(n))
			}
		} else if n < 0 {
			return nil, fmt.Errorf("%s: %w", path, query.ErrNoPartition)
		}
		ranges[n] = append(ranges[n], r)
	}
	for _, n := range numbers {
		if len(j.Ranges) == 0 || len(ranges[n]) > 0 {
			parts = append(parts, &part{job: j, Partition: Partition{Path: dirs[n], Number: n}, ranges: ranges[n]})
		}
	}
	return parts, nil
}

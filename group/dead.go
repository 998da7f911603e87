package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/record/codec"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Letter is the stored form of a dead letter: a record that the group failed to
// process, and the reason. It is one line of the dead-letter partition.
type Letter struct {
	Time      time.Time       `json:"time"` // when the record was dead-lettered
	Group     string          `json:"group"`
	Partition string          `json:"partition"` // key in the offsets file, such as orders-0
	Offset    uint64          `json:"offset"`    // offset of the original record
	Attempts  int             `json:"attempts"`
	Error     string          `json:"error"`                // last error, truncated to 4 KiB
	Record    json.RawMessage `json:"record,omitempty"`     // the record, if it can be embedded as JSON
	RecordB64 []byte          `json:"record_b64,omitempty"` // the record otherwise

	// Rotation is for a plain file that another program rotates. It is the number of files that the group had finished
	// before the file of this record. It is needed to identify the record, because the offsets start at 0 again in each
	// file.
	Rotation uint64 `json:"rotation,omitempty"`
	// Lost is the number of unreadable records starting at Offset. If it is not
	// zero, the dead letter contains no record.
	Lost uint64 `json:"lost,omitempty"`
	// Left reports that the record was too large to include. Read it from the
	// original partition.
	Left bool `json:"left,omitempty"`
	// Unjudged reports that the consumer's filter failed on the record. A redrive
	// then delivers it only if the filter of that later consumer selects it.
	Unjudged bool `json:"unjudged,omitempty"`

	// LogID is the ID of the original partition, if it had one.
	LogID string `json:"log_id,omitempty"`
	// Check identifies the record if Left is set. It is the first 16 hex digits of its SHA-256.
	Check string `json:"check,omitempty"`
}

// Data returns Record or RecordB64, whichever is set.
func (l *Letter) Data() []byte {
	if l.Record != nil {
		return l.Record
	}
	return l.RecordB64
}

// origin identifies the record of a dead letter. Its offset alone does not, because offsets
// repeat after a restore or a repair, and after another program has rotated a plain file.
type origin struct {
	// rotation is how many times the group had moved on to a new file, after a rotation, before it read the record.
	rotation uint64
	after    position.Position // the log's ID, the offset after the record, and the record's hash
}

func (l *Letter) origin() origin {
	after := position.Position{Log: position.ID(l.LogID), Offset: l.Offset + 1, Check: l.Check}
	if !l.Left && l.Lost == 0 {
		after.Check = position.Check(l.Data())
	}
	return origin{l.Rotation, after}
}

// DeadLetter is a pending dead letter: one that has been neither redriven
// successfully nor dropped.
type DeadLetter struct {
	// Name tells the dead letter from all others of its group, which the offset of its record does not. It is the
	// record's ID, a slash and Number, as in orders-0@42/7.
	Name string `json:"name"`

	Number    uint64 `json:"number"`          // offset in the dead-letter partition
	From      int    `json:"from"`            // partition of the original record
	Redriving bool   `json:"redriving"`       // a redrive was requested and has not finished
	Tried     int    `json:"tried,omitempty"` // deliveries since the redrive request
	Path      string `json:"path,omitempty"`  // directory of the dead-letter partition
	Letter

	// replaces has the numbers of the record's earlier dead letters whose redrive has not finished. They are not
	// listed, so they must be dropped with this one.
	replaces []uint64
}

// DeadLetters yields the pending dead letters, by partition and then oldest
// first. If a crash left several dead letters for one record, it yields only the
// last. It omits erased dead letters. The iterator takes no lock and can be reused.
//
// A dead letter that does not match its checksum is yielded after a notice, so that it
// can be inspected and dropped. [reader.MismatchIgnore] omits the notice.
func (g *Group) DeadLetters(ctx context.Context) iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		numbers, err := g.deadNumbers()
		for _, n := range numbers {
			var more bool
			if more, err = g.lettersOf(ctx, n, yield); err != nil || !more {
				break
			}
		}
		if err != nil {
			yield(DeadLetter{}, err)
		}
	}
}

// deadNumbers returns the partitions that have dead letters.
func (g *Group) deadNumbers() (out []int, err error) {
	names, err := g.src.paths.Dead.Join(g.name).List()
	if err != nil {
		return nil, ifExists(err)
	}
	only, pinned := g.src.pinned()
	for _, name := range names {
		n, err := strconv.Atoi(name)
		if err == nil && strconv.Itoa(n) == name && n >= 0 && (!pinned || n == only) {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out, nil
}

// lettersOf yields the dead letters of one partition. more is false if yield
// stopped the iteration.
func (g *Group) lettersOf(ctx context.Context, number int, yield func(DeadLetter, error) bool) (more bool, err error) {
	d := g.deadLetters(number)
	m, err := d.readRedrive()
	if err != nil {
		return false, err
	}
	// A changed letter is listed with a notice, so that an operator can still decide about the others.
	opts := partition.Options{MaxRecordBytes: deadletter.MaxBytes, OnMismatch: reader.MismatchWarn, Notify: g.warn, FS: g.opts.FS, Logger: g.opts.Logger}
	if g.opts.OnMismatch == reader.MismatchIgnore {
		opts.OnMismatch = reader.MismatchIgnore
	}
	p, err := partition.OpenReader(d.dir.Path(), &opts)
	if deadletter.None(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	last, err := lastLetters(ctx, unchecked(p.Log()))
	if err != nil {
		return false, err
	}
	replaced := map[uint64][]uint64{} // DeadLetter.replaces, by number
	for rec, err := range p.Records(partition.Earliest) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return false, err
		}
		if erased, err := private.Of(p.Log()).Erased(rec.Offset, rec.Data); err != nil {
			return false, err
		} else if erased {
			continue
		}
		l := DeadLetter{Number: rec.Offset, From: number, Path: d.dir.Path()}
		if err := rec.Decode(&l.Letter); err != nil {
			return false, fmt.Errorf("%s: dead letter %d: %w", d.dir, rec.Offset, err)
		}
		if m.Settled.has(rec.Offset) {
			continue
		}
		if latest := last[l.origin()]; latest > rec.Offset {
			if m.Wanted.has(rec.Offset) {
				replaced[latest] = append(replaced[latest], rec.Offset)
			}
			continue
		}
		l.Name = fmt.Sprintf("%s@%d/%d", l.Partition, l.Offset, l.Number)
		l.replaces = replaced[rec.Offset]
		l.Redriving, l.Tried = m.Wanted.has(rec.Offset), m.Tried[rec.Offset]
		if !yield(l, nil) {
			return false, nil
		}
	}
	return true, nil
}

// lastLetters reads log, a partition of dead letters, and maps each original record to the offset of its latest dead
// letter.
func lastLetters(ctx context.Context, log *reader.Log) (map[origin]uint64, error) {
	last := map[origin]uint64{}
	for rec, err := range log.Records(partition.Earliest) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
		var l Letter
		if rec.Decode(&l) == nil {
			// A dead letter that cannot be decoded is skipped here. The caller reads it again and reports the
			// error.
			last[l.origin()] = rec.Offset
		}
	}
	return last, nil
}

const maxReason = 4 << 10 // limit on Letter.Error, in bytes

// deadLetters stores the dead letters of one partition. They go to a separate partition, which is opened on first use. It
// is safe for concurrent use.
type deadLetters struct {
	dir    store.Location
	paths  *offsets.Paths // the group files of the consumed log
	opts   *Options
	mu     sync.Mutex
	p      *partition.Partition
	closed bool

	recovered bool // the dead-letter partition was opened once, or does not exist
}

func (g *Group) deadLetters(number int) *deadLetters {
	return &deadLetters{dir: g.src.paths.DeadDir(g.name, number), paths: &g.src.paths, opts: &g.opts}
}

// errNoReason stands for the nil error of a nack.
var errNoReason = errors.New("no reason was given")

// reasonText returns the text of a failure as valid UTF-8 of limited length.
func reasonText(reason error) string {
	text := strings.ToValidUTF8(cmp.Or(reason, errNoReason).Error(), string(utf8.RuneError))
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "…"
	}
	return text
}

// newLetter returns the dead letter for a message whose record is data.
func (s *stream) newLetter(m *Message, data []byte, reason error) *Letter {
	l := &Letter{
		Time: time.Now().UTC(), Group: s.m.g.name, Partition: s.claim.key,
		Offset: m.Offset, Attempts: m.Attempts, Error: reasonText(reason), Rotation: s.claim.fileState.Rotations, LogID: string(s.claim.id),
	}
	if m.extra != nil {
		l.Lost, l.Unjudged = m.extra.lost, m.extra.unjudged
	}
	if _, redriven := m.redriven(); redriven {
		l.Rotation, l.LogID = m.extra.rotation, m.extra.logID
	}
	switch {
	case l.Lost > 0:
	case jsonl.CheckStrict(data, -1) == nil:
		l.Record = data
	default:
		l.RecordB64 = data
	}
	return l
}

// write stores a dead letter durably, and returns its offset in the dead-letter partition. On a full disk it spends the
// log's reserve, because retention can free no record from the failed one on until its dead letter is stored.
func (d *deadLetters) write(l *Letter) (number uint64, err error) {
	line, err := l.line(min(deadletter.MaxBytes, d.dir.MaxBytes()))
	if err != nil {
		return 0, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	number, err = d.append(line)
	err = offsets.SpendReserve(*d.paths, err, func() (err error) {
		number, err = d.append(line)
		if p := d.p; p != nil {
			d.p = nil // Closing saves the checksums and the durable watermark, which need space too.
			err = errors.Join(err, p.Close())
		}
		return err
	})
	if vfs.NoSpace(err) && d.dir.Can(store.Segments) {
		err = fmt.Errorf("%w; %s", err, offsets.SpaceAdvice(len(line)))
	}
	return number, err
}

// append appends a line to the dead-letter partition, and returns its offset. The caller holds d.mu.
func (d *deadLetters) append(line []byte) (number uint64, err error) {
	p, err := d.open()
	if err != nil {
		return 0, err
	}
	if number, err = p.Append(line); errors.Is(err, partition.ErrPoisoned) {
		d.p = nil // the next attempt reopens and recovers the partition
		return 0, errors.Join(err, p.Close())
	}
	return number, err
}

// erase erases the dead letter with the given offset.
func (d *deadLetters) erase(number uint64) error {
	entry := erasure.Entry{Time: time.Now().UTC(), Reason: "its record was erased while it was written"}
	entry.Add(number)
	_, err := private.Of(&partition.Options{Logger: d.opts.Logger, FS: d.opts.FS}).Erase(context.Background(), d.dir.Path(), entry)
	return err
}

// line encodes the dead letter in at most limit bytes. It embeds the record verbatim, or as
// Base64 if the result would be nested too deeply.
func (l *Letter) line(limit int) ([]byte, error) {
	// Encode the other fields, and splice the record in afterwards. Marshal would remove the record's whitespace,
	// but a redelivery must have the original bytes.
	envelope := *l
	envelope.Record = nil
	line, err := codec.Marshal(&envelope)
	if err == nil && l.Record != nil {
		line = slices.Concat(line[:len(line)-1], []byte(`,"record":`), l.Record, []byte("}"))
	}
	if err == nil && l.Record != nil && jsonl.CheckStrict(line, -1) != nil {
		l.RecordB64, l.Record = l.Record, nil
		line, err = codec.Marshal(l)
	}
	if err == nil && len(line) > limit {
		l.Check = position.Check(l.Data())
		l.Record, l.RecordB64, l.Left = nil, nil, true
		line, err = codec.Marshal(l)
	}
	return line, err
}

func (d *deadLetters) open() (*partition.Partition, error) {
	if d.closed {
		return nil, errReleased
	}
	if d.p != nil {
		return d.p, nil
	}
	mode, err := d.create()
	if err != nil {
		return nil, err
	}
	p, err := partition.Open(d.dir.Path(), &partition.Options{
		MaxRecordBytes: deadletter.MaxBytes, Override: partition.AllSettings, Mode: mode, Logger: d.opts.Logger, FS: d.opts.FS,
		Shared: d.dir.Can(store.Segments), // an erasure must be able to roll the active segment
	})
	d.p = p
	return p, err
}

// create prepares the dead-letter partition, and returns the permission of its files.
func (d *deadLetters) create() (fs.FileMode, error) {
	if !d.dir.Can(store.Segments) {
		if _, err := d.dir.OpenOrCreateLog(context.Background(), 0); err != nil {
			return 0, err
		}
		// Write an empty redrive.json, because a cluster lists the dead-letter directory only if it has a file.
		return 0, d.updateRedrive(func(*redriveState) {})
	}
	// Create each directory down to d.dir and sync its parent, so that a power loss cannot remove a dead letter.
	// Sync even if the directory exists, because its creator may have been killed before its own sync.
	fsys := d.dir.Like(d.paths.Model()).FS()
	for _, dir := range []store.Location{d.dir.Dir().Dir(), d.dir.Dir(), d.dir} {
		if err := fsys.Mkdir(dir.Path(), store.DirMode(d.opts.Mode)); err != nil && !errors.Is(err, fs.ErrExist) {
			return 0, err
		}
		if err := fsys.SyncDir(dir.Dir().Path()); err != nil {
			return 0, err
		}
	}
	return vfs.PermLike(d.dir.FS(), d.paths.Model(), d.opts.Mode)
}

// recover opens the dead-letter partition, if it exists and an earlier call has not done so. Opening rebuilds the
// index entries that a power loss removed, without which a listing would miss dead letters.
func (d *deadLetters) recover() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.recovered || d.closed || !d.dir.Can(store.Segments) {
		return nil
	}
	_, err := d.dir.Stat()
	if err == nil {
		_, err = d.open()
	}
	d.recovered = err == nil || errors.Is(err, fs.ErrNotExist)
	return ifExists(err)
}

// get reads the dead letter with the given offset. view wraps the dead-letter log to apply the
// group's checksum policy. The error matches [partition.ErrErased] as soon as the dead letter is listed as erased.
func (d *deadLetters) get(number uint64, view func(*reader.Log) *reader.Log) (l Letter, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p, err := d.open()
	if err != nil {
		return l, err
	}
	data, err := view(p.Log()).Get(number)
	if needsRepair(err) {
		d.p = nil // close the partition, because a repair needs its lock
		return l, errors.Join(withRemedy(err, d.opts.FS, d.dir.String()), p.Close())
	} else if err != nil {
		return l, err
	}
	if d.dir.Can(store.Segments) {
		list, err := private.Of(p.Log()).Erasures()
		if err != nil {
			return l, err
		}
		list.Pending().Apply(number, data)
		if list.Explains(number, data) {
			return l, partition.ErrErased
		}
	}
	err = codec.Unmarshal(data, &l)
	return l, err
}

func (d *deadLetters) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.p
	d.p, d.closed = nil, true
	if p == nil {
		return nil
	}
	return p.Close()
}

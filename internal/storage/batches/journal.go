package batches

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// MaxPending is the most entries, one for each idempotency key, that one call of [Journal.Begin] may store.
const MaxPending = 4096

// growBytes is the step in which the journal file grows. A sync is cheaper if the file's size has not changed.
const growBytes = 16 << 10

// ErrDamaged is matched by the error for a journal that cannot be read whole.
var ErrDamaged = errors.New("the batch journal is damaged, so a repeated append could store duplicates; to preview a repair, run 'jlq repair' with the log's path")

// Journal is the file in which a partition keeps its idempotency keys and its intent, which describes the
// atomic append in progress. The first atomic append creates the file. A Journal is not safe for concurrent
// use.
//
// The caller holds the writer's locks from Open to Close. Other processes may change the file before the next
// Open, so the first lookup after each Open checks that the cached table of keys is still current.
type Journal struct {
	fsys vfs.FS
	path string
	perm fs.FileMode

	file    vfs.File // nil if the journal is closed or does not exist
	regular bool     // Open has checked that the file is not a link
	header  header
	written []Entry // the entries that the last Begin wrote
	table   table
}

// NewJournal returns the journal of the partition in dir. It does no I/O. A perm of 0 gives a new
// file the mode of the log.
func NewJournal(fsys vfs.FS, dir string, perm fs.FileMode) *Journal {
	return &Journal{fsys: vfs.Like(fsys, filepath.Join(dir, filename.Partition)), path: filepath.Join(dir, filename.Batches), perm: perm}
}

// Open reads the header. A missing file is an empty journal. After an error, the journal is closed, and [Journal.Intent]
// returns the zero value.
func (j *Journal) Open() error {
	if err := j.open(os.O_RDWR); err != nil || j.file == nil || j.regular {
		return err
	}
	// Reject a link, through which two logs could share one journal. Only the first Open checks this, to keep appends
	// cheap.
	if err := segment.RequireRegular(j.fsys, j.path); err != nil {
		j.header = header{}
		return errors.Join(err, j.Close())
	}
	j.regular = true
	return nil
}

func (j *Journal) open(flag int) error {
	j.header, j.table.current = header{}, false
	file, err := j.fsys.Open(j.path, flag, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	j.file = file
	b := make([]byte, EntrySize)
	n, err := file.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return errors.Join(err, j.Close())
	}
	j.header, err = parseHeader(b[:n])
	if err != nil {
		return errors.Join(&fs.PathError{Op: "read", Path: j.path, Err: err}, j.Close())
	}
	return nil
}

// Close closes the file, if it is open.
func (j *Journal) Close() error {
	file := j.file
	j.file = nil
	if file == nil {
		return nil
	}
	return file.Close()
}

// Intent returns the description of the atomic append that was begun and neither committed nor aborted, or the zero value.
func (j *Journal) Intent() segment.Intent { return j.header.intent }

// Begin durably stores intent, which describes an append that will end at offset next, and the entries of that append's
// idempotency keys. After an error the journal has neither, unless the error matches [segment.ErrUncertain].
func (j *Journal) Begin(intent segment.Intent, next uint64, entries []Entry) error {
	if j.file == nil || int(j.header.committed)+len(entries) > maxEntries {
		if err := j.compact(); err != nil {
			return err
		}
	}
	if len(entries) > 0 {
		b := make([]byte, 0, len(entries)*EntrySize)
		for _, e := range entries {
			b = e.Append(b)
		}
		start := position(j.header.committed)
		if end := start + int64(len(b)); start == EntrySize || start/growBytes != end/growBytes {
			b = append(b, make([]byte, growBytes-end%growBytes)...)
		}
		if _, err := j.file.WriteAt(b, start); err != nil {
			return err
		}
	}
	j.written = entries
	j.header.pending, j.header.next, j.header.intent = uint32(len(entries)), next, intent
	return j.Sync()
}

// Commit makes the idempotency keys that the last Begin stored visible to lookups. The records of that append must be
// durable. Commit does not sync: if an error or a power loss undoes it, [Journal.Settle] finds the records and commits
// the keys again.
func (j *Journal) Commit() error {
	committed := header{committed: j.header.committed + j.header.pending, next: j.header.next, released: j.header.released}
	if _, err := j.file.WriteAt(committed.encode(), 0); err != nil {
		return err
	}
	j.header = committed
	if j.table.current {
		for _, e := range j.written {
			j.table.add(e)
		}
	}
	return nil
}

// Abort durably discards the intent, which describes an unfinished atomic append, and the entries of that append's
// idempotency keys. The caller must have made sure that no power loss can bring back the append's records. An error
// matches [segment.ErrUncertain].
func (j *Journal) Abort() error {
	if h := j.header; h.intent != (segment.Intent{}) {
		j.header = header{committed: h.committed, next: h.intent.First, released: h.released}
	}
	return j.Sync()
}

// Sync writes the header, and makes the journal durable. An error matches [segment.ErrUncertain].
func (j *Journal) Sync() error {
	if j.file == nil {
		return nil
	}
	_, err := j.file.WriteAt(j.header.encode(), 0)
	if err == nil {
		err = j.file.Sync()
	}
	if err != nil {
		return segment.Uncertain(err)
	}
	return nil
}

// position returns the byte position of entry i in the journal file. The header has the size of one entry.
func position(i uint32) int64 { return (int64(i) + 1) * EntrySize }

func (j *Journal) entry(i uint32) (e Entry, err error) {
	err = j.scan(i, i+1, func(read Entry) { e = read })
	return e, err
}

// scan calls visit for the entries [from, to).
func (j *Journal) scan(from, to uint32, visit func(Entry)) error {
	const perRead = 1024
	buf := make([]byte, min(to-from, perRead)*EntrySize)
	for from < to {
		b := buf[:min(to-from, perRead)*EntrySize]
		n, err := j.file.ReadAt(b, position(from))
		if err != nil && err != io.EOF {
			return err
		}
		for clear(b[n:]); len(b) > 0; b = b[EntrySize:] {
			e, ok := ParseEntry(b[:EntrySize])
			if !ok {
				return &fs.PathError{Op: "read", Path: j.path, Err: ErrDamaged}
			}
			visit(e)
			from++
		}
	}
	return nil
}

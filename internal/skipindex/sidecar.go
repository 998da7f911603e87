package skipindex

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// opened is an open search index file, together with the records file that it describes.
type opened struct {
	header
	blocks  []Block
	file    vfs.File
	records *segment.Handle
}

// covered returns the position after the last block.
func (s *opened) covered() int64 {
	if len(s.blocks) == 0 {
		return 0
	}
	return s.blocks[len(s.blocks)-1].End
}

// dropTimesOnly forgets the blocks from the first one without words, and reports whether there were any.
func (s *opened) dropTimesOnly() bool {
	i := slices.IndexFunc(s.blocks, func(b Block) bool { return b.TimesOnly() })
	if i >= 0 {
		s.end, s.blocks = s.blocks[i].filter-entryBytes, s.blocks[:i]
	}
	return i >= 0
}

// read opens the search index file of r and passes it to use. The error is a [*Problem] if that file is
// unusable or use fails. It matches fs.ErrNotExist if that file or the records file is missing, and in place of a problem
// with a file that no user asked for.
func (r *recordsFile) read(use func(*opened) error) (err error) {
	file, info, err := vfs.OpenRegular(r.store.FS, r.Search())
	if errors.Is(err, fs.ErrNotExist) {
		return err
	} else if err != nil && !r.store.Local.Plain {
		return fs.ErrNotExist
	} else if err != nil {
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			err = e.Err
		}
		return &Problem{r.Search(), err}
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if info.Size == 0 {
		return fs.ErrNotExist // an update has just created it
	}
	s := &opened{file: file}
	s.records, err = r.store.Open(r.Pair)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.records.Close()) }()
	s.header, s.blocks, err = r.readSidecar(file, s.records)
	if err == nil {
		err = use(s)
	}
	if err != nil && !r.requested(file) {
		return fs.ErrNotExist
	} else if err != nil {
		return &Problem{r.Search(), err}
	}
	return nil
}

// verify checks the checksums of every Bloom filter. If lines is set, it also compares the lines of
// every block with their checksum.
func (s *opened) verify(ctx context.Context, lines bool) (err error) {
	p := prober{file: s.file}
	for i := 0; i < len(s.blocks) && err == nil; i++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err = p.verify(&s.blocks[i]); err == nil && lines {
			err = s.blocks[i].compare(s.records.Rec)
		}
	}
	return err
}

func (r *recordsFile) stamp(info vfs.Info) stamp {
	s := stamp{info.Size, info.ModTime.UnixNano(), info.Ino}
	if r.store.Local.Plain {
		// The time of creation is looked up by name, which a segment can lose to compression at any time.
		s.identity ^= uint64(vfs.BirthTime(r.store.FS, r.Records, info.Ino))
	}
	return s
}

// These errors say why a search index file no longer describes its records.
var (
	errShorter  = errors.New("the records were truncated after it was built")
	errModified = errors.New("the records were modified after it was built")
	errReplaced = errors.New("the records were replaced after it was built")
)

// readSidecar returns the blocks of a sidecar if they still describe the records in h.
func (r *recordsFile) readSidecar(f io.ReaderAt, h *segment.Handle) (header, []Block, error) {
	head, err := readHeader(f)
	if err != nil {
		return head, nil, err
	}
	blocks, err := readBlocks(f, head, r.Base)
	if err != nil || len(blocks) == 0 {
		return head, nil, err
	}
	// The records file is examined after the header was read, because a concurrent update
	// may have advanced the header.
	info, err := h.Rec.Stat()
	if err != nil {
		return head, nil, err
	}
	then, now, last := head.stamp, r.stamp(info), &blocks[len(blocks)-1]
	switch {
	case now.size != then.size && now.identity != then.identity && !h.IsCompressed:
		err = errReplaced
	case now.size < then.size || now.size < last.End || last.To > r.next:
		err = errShorter
	case now.size == then.size && now.modTime != then.modTime:
		// An append changes the modification time before the size, so check again.
		if info, err = h.Rec.Stat(); err == nil && info.Size == then.size {
			err = errModified
		} else if err == nil {
			return r.readSidecar(f, h)
		}
	case now.size > then.size || r.next == noNext:
		// Checking the last block is enough: an edit that changes the length of any line moves it,
		// and recovery rewrites the end of the file.
		err = last.compare(h.Rec)
	}
	return head, blocks, err
}

// Sum returns the CRC32C that the lines of b had when they were indexed.
func (b *Block) Sum() uint32 { return b.sum }

// compare fails if the lines of b have changed.
func (b *Block) compare(records io.ReaderAt) error {
	sum := crc32.New(castagnoli)
	if _, err := io.Copy(sum, io.NewSectionReader(records, b.Position, b.End-b.Position)); err != nil {
		return fmt.Errorf("reading the records: %w", err)
	}
	if sum.Sum32() != b.sum {
		return errModified
	}
	return nil
}

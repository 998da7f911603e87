package reader

import (
	"errors"
	"sort"

	"example.com/jlq/internal/storage/checksum"
)

// checksumPage caches the checksum blocks for the records [from, to) of a segment.
// A stale page is harmless, because a block counts only if the bytes match it.
type checksumPage struct {
	from, to uint64
	blocks   checksum.Blocks
}

// checksumsAhead returns checksum blocks, starting with the first that ends after
// the reader's next record, and the number of that record within its segment.
func (r *fileCursor) checksumsAhead() (blocks checksum.Blocks, n uint64) {
	seg := r.lease.seg
	if !r.checksums || seg == nil {
		return nil, 0
	}
	n = r.next - seg.Base
	return r.log.checksumsFrom(seg, n), n
}

// checksumsFrom returns checksum blocks, starting with the first that ends after record n of seg.
func (l *Log) checksumsFrom(seg *openSegment, n uint64) checksum.Blocks {
	page := seg.checksums.Load()
	if page == nil || n < page.from || n >= page.to {
		page = &checksumPage{from: n, to: seg.count.Load()}
		f, err := checksum.Open(l.opts.FS, seg.Checksums())
		if err == nil {
			page.blocks, err = f.Page(n)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			l.logger.Warn("cannot read the checksums; reading without them", "path", seg.Records, "error", err)
		}
		if last := len(page.blocks) - 1; last >= 0 && page.blocks[last].Next > n {
			page.from, page.to = min(n, page.blocks[0].First), page.blocks[last].Next
		}
		seg.checksums.Store(page)
	}
	return page.blocks[sort.Search(len(page.blocks), func(i int) bool { return page.blocks[i].Next > n }):]
}

// alignToChecksums shortens a read of count records from record n so that it ends with one of
// blocks, if one ends within it. A block that is split cannot be checked.
func alignToChecksums(blocks checksum.Blocks, n uint64, count int) int {
	aligned := count
	for _, b := range blocks {
		if b.Next <= n || b.Next-n > uint64(count) {
			break
		}
		aligned = int(b.Next - n)
	}
	return aligned
}

// takeLines is takeBlock up to the next boundary of a checksum block.
func (r *fileCursor) takeLines() Lines {
	blocks, n := r.checksumsAhead()
	if len(blocks) == 0 || blocks[0].Next-n > uint64(r.block.n-r.i) {
		return r.takeBlock()
	}
	b := blocks[0]
	count := int(b.Next - n)
	if b.First > n {
		count = int(b.First - n)
	}
	data := r.block.lines(r.i)[:r.block.positions[r.i+count]-r.block.positions[r.i]]
	lines := Lines{First: r.next, Count: count, Data: data}
	if b.JSON && b.First == n {
		if lines.Valid = b.Matches(data); !lines.Valid {
			// A repair may have replaced the checksum since it was cached.
			r.lease.seg.checksums.Store(nil)
			now, _ := r.checksumsAhead()
			lines.Changed = len(now) > 0 && now[0] == b
		}
	}
	r.next, r.i = r.next+uint64(count), r.i+count
	return lines
}

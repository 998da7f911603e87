package partition

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

const (
	sizesFormat   = 1
	maxSizesBytes = 1 << 20

	// rangesPerLimit is the number of ranges into which the records within a size limit are divided
	// when they are measured. Background retention drops only whole ranges, so it can exceed the
	// limit by that fraction.
	rangesPerLimit = 32

	// roundBytes is how much a background round may read beyond what its writer has appended,
	// so that a short-lived writer closes soon after a limit was set on a large log.
	roundBytes = 64 << 20
)

// sizesFile is the content of sizes.json, which caches the sizes of the records of a log on a
// cluster. The cluster reports only a total size, which includes an overhead that differs between records. Applying a
// size limit therefore requires reading the records. With this cache, all writers together read each record about once.
type sizesFile struct {
	Format int    `json:"format"`
	Log    string `json:"log"` // identifies the log, so that a new log of the same name ignores the file
	Ranges sizes  `json:"ranges"`
}

// sizedRange is the size of the records [From, To), with a newline after each.
type sizedRange struct {
	From  uint64 `json:"from"`
	To    uint64 `json:"to"`
	Bytes int64  `json:"bytes"`
}

// sizes lists ranges that do not overlap, newest first.
type sizes []sizedRange

// after returns the total size in bytes of the ranges that begin at offset or later.
func (s sizes) after(offset uint64) (bytes int64) {
	for _, r := range s {
		if r.From >= offset {
			bytes += r.Bytes
		}
	}
	return bytes
}

// cut returns the highest offset that is known to be followed by at least limit bytes.
// It returns 0 if there is none, or if limit is 0.
func (s sizes) cut(limit int64) uint64 {
	for i := 0; i < len(s) && limit > 0; i++ {
		limit -= s[i].Bytes
		if limit <= 0 {
			return s[i].From
		}
	}
	return 0
}

// measure returns the sizes of the newest records of a log on a cluster, as far back as the size
// limits of policy reach. It reads the records that sizes.json does not cover, and updates that
// file if save is set. The sizes are those of ranges of offsets. For an explicit trim, a range begins exactly where
// each limit is reached. Background retention accepts coarser ranges, to read less.
func (t *trimmer) measure(ctx context.Context, state store.State, policy *TrimPolicy, save bool) (measured sizes, _ error) {
	limits := slices.DeleteFunc([]int64{min(policy.MaxBytes, policy.MaxHeldBytes), max(policy.MaxBytes, policy.MaxHeldBytes)}, func(n int64) bool {
		// Ignore a limit that is unset, or that the log has not reached. Background retention measures before the
		// limit is reached too, so that no later round has much to read.
		return n == 0 || n > state.Bytes && !policy.background
	})
	if len(limits) == 0 {
		return nil, nil
	}
	file := t.loc.Join(filename.Sizes)
	data, err := file.Read(maxSizesBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, vfs.ErrTooLarge) {
		return nil, err
	}
	known := decodeSizes(data, state)

	var total, read int64
	need, at := limits[len(limits)-1], state.Next
	reaches := func(bytes int64) bool {
		return slices.ContainsFunc(limits, func(limit int64) bool { return total < limit && total+bytes >= limit })
	}
	rangeBytes := func() int64 { return max(limits[0], total) / rangesPerLimit }
	sealed := false // the last range begins exactly where a limit is reached, so it must not grow
	add := func(r sizedRange) {
		if last := len(measured) - 1; last >= 0 && !sealed && measured[last].Bytes+r.Bytes <= rangeBytes() {
			measured[last].From = r.From
			measured[last].Bytes += r.Bytes
		} else {
			measured = append(measured, r)
		}
		sealed = reaches(r.Bytes)
		at = r.From
		total += r.Bytes
	}
	budget := roundBytes + int64(t.appender.Stats().Bytes)
	more := func() bool { return at > state.Start && total < need && (!policy.background || read < budget) }
	// An unreadable record counts as empty, so the trim keeps more rather than less.
	log := t.log.View(ctx, reader.ViewOptions{Skip: func(Damage) error { return nil }})
	for more() {
		if len(known) > 0 && known[0].To >= at {
			r := known[0]
			// A cached range in which a limit is reached is read again if it is too coarse to
			// locate the limit.
			coarse := !policy.background || r.Bytes > rangeBytes()
			known = known[1:]
			if r.To == at && !(coarse && reaches(r.Bytes)) {
				add(r)
			}
			continue
		}
		from := at
		for rec, err := range log.Backward(at) {
			if errors.As(err, new(*RangeError)) {
				break // Another process has trimmed the older records.
			}
			if err != nil {
				return nil, err
			}
			size := int64(len(rec.Data)) + 1
			add(sizedRange{rec.Offset, at, size})
			read += size
			if t.opts.Progress != nil && !policy.background && rec.Offset%1024 == 0 {
				t.opts.Progress(min(total, need), need)
			}
			if !more() || len(known) > 0 && known[0].To >= at {
				break
			}
		}
		if at == from {
			break // nothing was read, so another process has trimmed the older records
		}
	}
	if !save || read == 0 {
		return measured, nil
	}
	// If this round stopped early, keep the older ranges that earlier rounds have measured.
	known = slices.DeleteFunc(known, func(r sizedRange) bool { return r.To > at || total >= need })
	if data, err = json.Marshal(sizesFile{sizesFormat, state.ID, slices.Concat(measured, known)}); err == nil {
		// The file is simply overwritten, because the sizes that any writer has measured are valid.
		err = file.Update(0, func([]byte) ([]byte, error) { return append(data, '\n'), nil })
	}
	if err != nil { // only warn, because full storage must not stop the trim that frees it
		t.opts.Logger.Warn("cannot save the sizes of the records, so the next trim reads them again", "log", t.local.Path, "error", err)
	}
	return measured, nil
}

// decodeSizes returns the ranges of a sizes.json that still have records. It returns none if the
// file is invalid, or describes an earlier log of the same name.
func decodeSizes(data []byte, state store.State) sizes {
	var f sizesFile
	if json.Unmarshal(data, &f) != nil || f.Format != sizesFormat || f.Log != state.ID {
		return nil
	}
	for i, r := range f.Ranges {
		if r.From >= r.To || r.Bytes < 0 || i > 0 && r.To > f.Ranges[i-1].From {
			return nil
		}
	}
	return slices.DeleteFunc(f.Ranges, func(r sizedRange) bool { return r.To <= state.Start })
}

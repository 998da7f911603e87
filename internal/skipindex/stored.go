package skipindex

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/words"
)

// Stored is a store.Log that has its own search index, such as a log in a bucket with one index
// file for each object.
type Stored interface {
	// LoadIndex looks up q in the log's search index, as [Load] does for local files.
	LoadIndex(ctx context.Context, q Lookup) (*Index, error)
}

// Build returns the content of a search index file for lines that never change, and a summary of all the
// lines. The first line has the offset base. timeField is a result of [StoredField].
func Build(ctx context.Context, lines []byte, base uint64, timeField jsonl.TimeField) (sidecar []byte, all Summary, err error) {
	sidecar = make([]byte, headerBytes)
	work := newScratch(timeField)
	next := base
	for c := range split(ctx, bytes.NewReader(lines), 0, int64(len(lines)), BlockBytes, false) {
		if c.err != nil {
			return nil, all, c.err
		}
		c.index(work)
		if next == base {
			all = c.Summary
		}
		all.Add(c.Summary)
		c.To += next
		sidecar, next = append(sidecar, c.sealed(base)...), c.To
		chunks.Put(c)
	}
	head := header{end: int64(len(sidecar)), stamp: stamp{size: int64(len(lines))}, timeField: timeField}
	copy(sidecar, head.encode())
	return sidecar, all, nil
}

// Probe returns the blocks of a search index file that [Build] made, and sets Lacks on those
// that cannot satisfy need. Their summaries are as stored.
func Probe(sidecar []byte, base uint64, need *words.Need) ([]Block, error) {
	p := prober{file: bytes.NewReader(sidecar)}
	head, err := readHeader(p.file)
	if err != nil {
		return nil, err
	}
	blocks, err := readBlocks(p.file, head, base)
	for i := 0; i < len(blocks) && err == nil; i++ {
		blocks[i].Lacks, err = p.lacks(&blocks[i], need)
	}
	return blocks, err
}

// Decides reports whether s alone answers q, so that the entries of its blocks need not be read. That is
// so if all records are outside q.Times, or if all are inside and q needs no words. s is a result of [Summary.In].
func (s Summary) Decides(q Lookup) bool {
	// Only the entries show whether the release that built them looked for two records on an invalid line.
	if s.Flags&(Dated|Doubtful|Opaque|Invalid) != Dated {
		return false
	}
	since, until := q.Times.Since, q.Times.Until
	outside := !since.IsZero() && s.Max.Before(since) || !until.IsZero() && !s.Min.Before(until)
	return outside || q.Need == nil && q.Times.Holds(s.Min) && q.Times.Holds(s.Max)
}

// summaryJSON is the stored form of a Summary. It holds times as numbers, because RFC 3339 cannot express
// every timestamp of a record.
type summaryJSON struct {
	Longest int64       `json:"longest"`
	Flags   Flags       `json:"flags"`
	Times   [3][2]int64 `json:"times,omitzero"` // Min, Max and Last, in Unix seconds and nanoseconds
	// Zones holds AllZoned and AllLocal. Releases up to 0.11.0 drop an unknown key when they merge summaries, but would
	// keep an unknown flag even if it held for only some of the lines.
	Zones Flags `json:"zones,omitzero"`
}

// MarshalJSON implements [json.Marshaler].
func (s Summary) MarshalJSON() ([]byte, error) {
	stored := summaryJSON{Longest: s.Longest, Flags: s.Flags &^ zoneFlags, Zones: s.Flags & zoneFlags}
	for i, t := range []time.Time{s.Min, s.Max, s.Last} {
		if s.Flags&Timed != 0 {
			stored.Times[i] = [2]int64{t.Unix(), int64(t.Nanosecond())}
		}
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (s *Summary) UnmarshalJSON(data []byte) error {
	var stored summaryJSON
	err := json.Unmarshal(data, &stored)
	at := func(i int) time.Time { return time.Unix(stored.Times[i][0], stored.Times[i][1]).UTC() }
	*s = Summary{Longest: stored.Longest, Flags: stored.Flags&^zoneFlags | stored.Zones&zoneFlags, Min: at(0), Max: at(1), Last: at(2)}
	return err
}

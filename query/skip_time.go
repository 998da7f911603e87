package query

import (
	"slices"
	"sort"

	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// This file applies Query.Times with the earliest and latest time of each block in the search index.
// That is exact even if the log is out of order. A record without a timestamp inherits that of its
// predecessor.

// maxUncovered is the most bytes that may lie outside the search index if a search by time is to use
// it. The search has to read all of them.
const maxUncovered = 32 << 20

// timesIndexed reports whether the search index has the timestamps that the query uses.
func (in *input) timesIndexed() bool { return in.hasTimes(in.index) }

// hasTimes reports whether index, which may be nil, has the timestamps of the query's time field for at least one
// usable block. A block is usable if none of its records was trimmed, or may be damaged or oversized.
func (r *resolver) hasTimes(index *skipindex.Index) bool {
	timed := func(b skipindex.Block) bool {
		return b.Flags&skipindex.Timed != 0 && b.From >= r.start && !r.mustRead(b)
	}
	return index != nil && !index.OtherTimeField && slices.ContainsFunc(index.Blocks, timed)
}

// holds reports whether all or none of the records of b lie within times. Records without a timestamp at the start of
// the block b take the time of the record before b, and inherited says whether that time lies within times.
func holds(times *reader.TimeRange, b *skipindex.Block, inherited bool) (all, none bool) {
	all, none = true, true
	if b.Flags&skipindex.Timed != 0 {
		all = times.Holds(b.Min) && times.Holds(b.Max)
		none = !times.Since.IsZero() && b.Max.Before(times.Since) || !times.Until.IsZero() && !b.Min.Before(times.Until)
	}
	if b.Flags&skipindex.Inherits != 0 {
		all, none = all && inherited, none && !inherited
	}
	return all, none
}

// zonesOf returns the time bounds of the usable blocks of a search index, in the form that a search by
// time takes. It returns nil if the index lacks the timestamps. Unless Times.Scan is set, it also returns nil if too
// much of the log lies outside the index.
func (r *resolver) zonesOf(index *skipindex.Index) (zones []timesearch.Zone) {
	const sampleBlocks = 4 // This many blocks are read only to estimate how many records have no time.
	if index == nil || index.Uncovered > maxUncovered && !r.times.Scan || r.loadBounds() != nil || !r.hasTimes(index) {
		return nil
	}
	r.zonesVary = index.Summarized
	var undated []int
	doubtful := false
	for _, b := range index.Blocks {
		if b.From < r.start || b.To > r.next || r.mustRead(b) {
			continue
		}
		z := timesearch.Zone{
			Span: timesearch.Span{From: b.From, To: b.To}, Min: b.Min, Max: b.Max,
			Timed: b.Flags&skipindex.Timed != 0, Dated: b.Flags&skipindex.Dated != 0,
		}
		if b.Flags&skipindex.Doubtful != 0 && !doubtful || r.times.Scan && !z.Dated {
			z.Read, doubtful = true, true
		} else if !z.Dated {
			undated = append(undated, len(zones))
		}
		zones = append(zones, z)
	}
	for i := 0; i < sampleBlocks && len(undated) > 0; i++ {
		zones[undated[i*(len(undated)-1)/(sampleBlocks-1)]].Read = true
	}
	return zones
}

// loadZones sets r.notes.Zones to the earliest and latest time of each block of the search index, if there is one, as a
// search for the range times needs them. It does nothing if they were loaded before, in a form that suits any time
// range.
func (r *resolver) loadZones(times reader.TimeRange) error {
	if r.notes.Zones != nil && !r.zonesVary || r.noSearchIndex || !skipindex.Exists(r.log) {
		return nil
	}
	index, err := skipindex.Load(r.ctx, r.log, skipindex.Lookup{Within: reader.Span{To: unlimited}, Times: times})
	r.notes.Zones = r.zonesOf(index)
	return err
}

// between returns the offsets of the records in Query.Times. With a search index, it tests only the
// records of blocks that lie partly within the time range, and those that the index does not cover.
func (in *input) between() ([]reader.Span, error) {
	const maxMixed = 8 << 20 // Blocks that are partly in range are read twice, which pays up to this many bytes.
	r := in.run
	in.notes.Zones = in.zonesOf(in.index)
	if r.Follow {
		if err := in.loadZones(r.Times); err != nil {
			return nil, err
		}
	} else if in.notes.Zones != nil && in.log.View(in.ctx, peekOptions()).CheckEnd() == nil {
		mixed := int64(0)
		for _, b := range in.index.Blocks {
			if b.Flags&skipindex.Timed != 0 && b.From >= in.start {
				if all, none := holds(&r.Times, &b, r.Times.Holds(b.Min)); !all && !none {
					mixed += b.End - b.Position
				}
			}
		}
		// If too many bytes would be read twice, test each record in a single pass instead. The query allows that if
		// in.notes.Scattered is not nil. The log must also have no damaged or oversized records, because such a pass
		// would meet those outside the range too.
		if mixed > maxMixed && in.notes.Scattered != nil && !slices.ContainsFunc(in.index.Blocks, in.mustRead) {
			return nil, errSequential
		}
	}
	spans, err := in.log.Between(in.ctx, &r.Times)
	in.timedByIndex = in.notes.Zoned
	return spans, err
}

// skipByTime sets the field skip of each part (a span of the log) that, according to the search index, has no record in
// Query.Times. It is for an input whose records are each tested for their time as they are read.
func (in *input) skipByTime(parts []part) {
	times := &in.run.Times
	if times.Scan && slices.ContainsFunc(parts, func(p part) bool { return p.block != nil && p.block.Flags&skipindex.Dated == 0 }) {
		return // Skip nothing. With Times.Scan, the warning about records without a time must count every one of them.
	}
	inTime := times.Since.IsZero() // inTime is set while the previous record may be in the range.
	undecided := false
	for i, p := range parts {
		if p.block == nil {
			inTime, undecided = true, false
			continue
		}
		_, none := holds(times, p.block, inTime)
		if none {
			parts[i].skip = true
		} else if undecided {
			// Read the previous block too. It may end with records without a time, which the warning about such records must
			// count.
			parts[i-1].skip = false
		}
		undecided = none && p.block.Flags&skipindex.Dated == 0
		if p.block.Flags&skipindex.Timed != 0 {
			inTime = times.Holds(p.block.Last)
		}
	}
	for _, z := range in.zonesOf(in.index) {
		if i := sort.Search(len(parts), func(i int) bool { return parts[i].To > z.From }); z.Read && i < len(parts) {
			parts[i].skip = false
		}
	}
	in.timedByIndex = true
}

// keepInherited clears the field skip of each part (a span of the log) before one that is read and may start with a
// record without a timestamp. Such a record takes the time of the record before it.
func keepInherited(parts []part) {
	for i := len(parts) - 1; i > 0; i-- {
		if p := parts[i]; !p.skip && (p.block == nil || p.block.Flags&skipindex.Inherits != 0) {
			parts[i-1].skip = false
		}
	}
}

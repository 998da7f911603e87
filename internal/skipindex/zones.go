package skipindex

import (
	"context"
	"math"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// Zones returns the times of the blocks that lie wholly within retained, in the form that a search by time takes. It
// leaves out those for which [Block.MustRead] is true. It returns nil if the index has the times of another field.
func (x *Index) Zones(retained reader.Span, recordLimit int64) (zones []timesearch.Zone) {
	if x.OtherTimeField {
		return nil
	}
	for _, b := range x.Blocks {
		if b.From < retained.From || b.To > retained.To || b.MustRead(recordLimit) {
			continue
		}
		zones = append(zones, timesearch.Zone{
			Span: timesearch.Span{From: b.From, To: b.To}, Min: b.Min, Max: b.Max,
			Timed: b.Flags&Timed != 0, Dated: b.Flags&Dated != 0, Read: b.Flags&Doubtful != 0,
		})
	}
	return zones
}

// MustRead reports whether b may have a damaged record, or one of more than recordLimit bytes. Skipping such a block
// would hide its error.
func (b *Block) MustRead(recordLimit int64) bool {
	return b.Flags&Opaque != 0 || b.Longest > recordLimit
}

// LoadZones returns the [Index.Zones] of log for a search of times in the offsets retained, or nil if it has none.
func LoadZones(ctx context.Context, log *reader.Log, times reader.TimeRange, retained reader.Span) ([]timesearch.Zone, error) {
	if times.Scan || !Exists(log) {
		return nil, nil
	}
	index, err := Load(ctx, log, Lookup{Within: reader.Span{To: math.MaxUint64}, Times: times})
	if index == nil {
		return nil, err
	}
	return index.Zones(retained, private.Of(log).RecordLimit()), nil
}

// WithTimes returns a view of log whose searches by time use the stored times of its blocks.
func WithTimes(log *reader.Log) *reader.Log { return private.Of(log).WithZones(LoadZones) }

package skipindex

import (
	"context"
	"math"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/reader"
)

// Zones returns the times of the blocks that lie wholly within retained, in the form that a search by time takes. It
// leaves out a block that may have a damaged record, or one of more than recordLimit bytes, because skipping that would
// hide its error. It returns nil if the index has the times of another field.
func (x *Index) Zones(retained reader.Span, recordLimit int64) (zones []timesearch.Zone) {
	if x.OtherTimeField {
		return nil
	}
	for _, b := range x.Blocks {
		if b.From < retained.From || b.To > retained.To || b.Flags&Opaque != 0 || b.Longest > recordLimit {
			continue
		}
		zones = append(zones, timesearch.Zone{
			Span: timesearch.Span{From: b.From, To: b.To}, Min: b.Min, Max: b.Max,
			Timed: b.Flags&Timed != 0, Dated: b.Flags&Dated != 0, Read: b.Flags&Doubtful != 0,
		})
	}
	return zones
}

// WithTimes returns a view of log whose searches for times use the stored times of its blocks, or log itself if it has
// none. The view serves only that range of times, and should be used at once.
func WithTimes(ctx context.Context, log *reader.Log, times reader.TimeRange) (*reader.Log, error) {
	if times.Scan || !Exists(log) {
		return log, nil
	}
	index, err := Load(ctx, log, Lookup{Within: reader.Span{To: math.MaxUint64}, Times: times})
	if index == nil {
		return log, err
	}
	start, next, err := log.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	zones := index.Zones(reader.Span{From: start, To: next}, private.Of(log).RecordLimit())
	return private.Of(log).WithZones(zones), nil
}

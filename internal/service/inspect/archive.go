package inspect

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// Archive describes how a bucket stores a partition or topic.
type Archive struct {
	Objects     int64     `json:"objects"`      // the number of objects that hold records
	StoredBytes int64     `json:"stored_bytes"` // the size of those objects
	LastUpload  time.Time `json:"last_upload,omitzero"`
}

// archiveOf returns the total of partitions in object storage.
func archiveOf(partitions []Partition) *Archive {
	total := new(Archive)
	for _, p := range partitions {
		total.Objects += p.Archive.Objects
		total.StoredBytes += p.Archive.StoredBytes
		if p.Archive.LastUpload.After(total.LastUpload) {
			total.LastUpload = p.Archive.LastUpload
		}
	}
	return total
}

// archiveGauge examines only the catalog and the oldest object of a log in object storage, so it
// finds no other damage.
type archiveGauge struct{ streamGauge }

func (g archiveGauge) stat(ctx context.Context, loc store.Location, log *reader.Log) (*Log, error) {
	l, err := g.catalog(ctx, loc, log)
	if err != nil {
		return nil, err
	}
	expired, err := private.Of(log).Remote().(store.Archive).Missing(ctx, l.Start)
	if expired != nil {
		l.addProblems(expired)
	}
	return l, loc.Error("stat", err)
}

func (archiveGauge) catalog(ctx context.Context, loc store.Location, log *reader.Log) (*Log, error) {
	s, err := private.Of(log).Remote().State(ctx)
	if err != nil {
		return nil, loc.Error("stat", err)
	}
	uploaded := appendTime(s.LastAppend)
	l := &Log{
		Path: loc.String(), Kind: KindPartition, Start: s.Start, Next: s.Next, Records: s.Next - s.Start, Bytes: s.LineBytes,
		Index: "none", Segments: []Segment{}, LastAppend: uploaded, Archive: &Archive{s.Objects, s.Bytes, uploaded},
	}
	l.Audit, err = readAudit(loc)
	return l, err
}

func (g archiveGauge) extent(ctx context.Context, log *reader.Log) (*Extent, time.Time, error) {
	return extentOf(g.catalog(ctx, private.Of(log).Location(), log))
}

// kind takes an unused prefix for a missing log, so that a typing error is reported.
func (g archiveGauge) kind(loc store.Location) (string, error) {
	kind, err := g.streamGauge.kind(loc)
	if kind != "" || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return kind, err
	}
	if names, listErr := loc.List(); listErr != nil || len(names) > 0 {
		return "", listErr
	}
	return "", err
}

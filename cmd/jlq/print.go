package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"example.com/jlq/internal/service/render"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// print runs q and prints its results.
func (s *source) print(ctx context.Context, q *query.Query, p *render.Printer) (stats query.Stats, err error) {
	if p.Path = s.path; p.Layout.Raw() && p.Prefix == nil {
		return s.Copy(ctx, q, p.Console.Out)
	}
	stats, err = s.Print(ctx, q, p.Console.Out, p.Fork, func(rec *query.Record, valid bool) error {
		if rec.Gap && q.Grep == nil {
			if err := p.Separate(); err != nil {
				return err
			}
		}
		p.Path = s.names[rec.Source]
		err := p.Print(rec, valid)
		if _, ok := err.(*render.FormatError); !ok {
			return err
		}
		// --on-bad also covers invalid JSON that only the output format notices.
		path := p.Path
		if s.opened[rec.Source].Topic() != nil {
			path = topic.PartitionPath(path, rec.ID.Partition)
		}
		switch _, invalid := errors.AsType[*partition.SyntaxError](err); {
		case invalid && q.OnBad == query.Fail:
			return &query.RecordError{Path: path, ID: rec.ID, Err: fmt.Errorf("not valid JSON: %w", err)}
		case invalid && rec.Context && q.Filter != nil: // the query has reported it
		case invalid && q.OnBad == query.Skip:
			q.Notify(query.Event{Kind: query.Invalid, Path: path, ID: rec.ID, Records: 1, Bytes: int64(len(rec.Data)) + 1, Err: err})
		default:
			p.Reject(rec, err)
		}
		return nil
	})
	if p.Path = s.path; err == nil || err == query.ErrSkipped {
		err = cmp.Or(p.Finish(), err)
	}
	return stats, err
}

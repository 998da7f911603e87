package inspect

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// PartitionLog returns the reader of a partition of a topic, even a hidden one, or that of any other log.
func PartitionLog(s *query.Source, n int) (*reader.Log, error) {
	if t := s.Topic(); t != nil {
		p, err := t.Partition(n)
		if err != nil {
			return nil, err
		}
		return p.Log(), nil
	}
	inputs, err := s.Inputs()
	if err != nil {
		return nil, err
	}
	return inputs[0].Log, nil
}

// Resume finds what has become of a position in the [PartitionLog] n.
func Resume(ctx context.Context, s *query.Source, n int, saved position.Position) (position.Result, error) {
	log, err := PartitionLog(s, n)
	if err != nil {
		return position.Result{}, err
	}
	return private.Of(log).Resume(ctx, saved)
}

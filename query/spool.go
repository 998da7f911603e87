package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/reader"
)

// Spool returns a source with the same records that allows random access and repeated
// queries. It decodes each stream into a file in [os.TempDir] and borrows the other logs
// of s. The caller must close the result, which removes those files. notify is as in
// [Query] and may be nil.
func (s *Source) Spool(ctx context.Context, notify func(Event)) (*Source, error) {
	return s.spool(ctx, notify, Report)
}

func (s *Source) spool(ctx context.Context, notify func(Event), policy BadPolicy) (_ *Source, err error) {
	var cleanup closers
	defer func() {
		if err != nil {
			err = errors.Join(err, cleanup.Close())
		}
	}()
	sources := slices.Clone(s.sources())
	for i, from := range sources {
		if !from.streamed {
			continue
		}
		dir, err := os.MkdirTemp("", "jlq-")
		if err != nil {
			return nil, fmt.Errorf("%s: cannot create a temporary copy: %w", from.path, err)
		}
		cleanup = append(cleanup, func() error { return os.RemoveAll(dir) })
		file, err := os.Create(filepath.Join(dir, filepath.Base(from.path)+filename.RecordsExt))
		if err != nil {
			return nil, err
		}
		// The copy skips no record, because that would change the offsets of later ones.
		if _, err = from.Copy(ctx, &Query{Notify: notify}, file); policy == Skip && errors.Is(err, ErrMalformed) {
			if notify != nil {
				notify(Event{Kind: Warning, Path: from.path, Err: skippedRest(err)})
			}
			err = nil
		}
		if err := cmp.Or(err, file.Close()); err != nil {
			return nil, err
		}
		opts := &reader.Options{MaxRecordBytes: from.opts.MaxRecordBytes, Logger: from.opts.Logger}
		private.Of(opts).SetName(from.path)
		log, err := reader.Open(file.Name(), opts)
		if err != nil {
			return nil, err
		}
		cleanup = append(cleanup, log.Close)
		sources[i] = &Source{path: from.path, plain: true, log: Input{Log: log, ID: from.log.ID}}
	}
	spooled := Union(sources...)
	spooled.owned = &cleanup
	return spooled, nil
}

// closers is an io.Closer that calls its functions, last first.
type closers []func() error

func (c *closers) Close() (err error) {
	for _, do := range slices.Backward(*c) {
		err = errors.Join(err, do())
	}
	return err
}

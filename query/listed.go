package query

import (
	"io"
	"sync"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/reader"
)

// This file makes sources of the files that a command has already opened to list them.

// smallFile is a listed file of lines that a query can read as one block. Opening a log takes longer than that read, so
// the file gets one only on demand.
type smallFile struct {
	*listed.File
	once sync.Once
	log  *reader.Log
	err  error
}

// Close closes the log of f, if it has one.
func (f *smallFile) Close() error {
	f.once.Do(func() { f.err = reader.ErrClosed })
	if f.log == nil {
		return nil
	}
	return f.log.Close()
}

// OpenListed is like [Open], and makes s a source that borrows f and opts. It cannot be followed or read with a cursor.
// The caller must close s.
func (s *privateSource) OpenListed(f *listed.File, opts *Options) error {
	if err := opts.Framing.validate(); err != nil {
		return err
	}
	format := opts.formatFor(f.Format())
	if !opts.isSmall(f) {
		opened, err := openListed(f, format, opts)
		if err == nil {
			*s = privateSource(*opened)
		}
		return err
	}
	small := &smallFile{File: f}
	*s = privateSource{path: f.Path, opts: opts, plain: true, format: format, small: small, owned: small}
	return nil
}

// openAmong is like [Open], but borrows the file at path from files if they have it.
func openAmong(files *listed.Files, path string, opts *Options) (*Source, error) {
	f := files.Get(path)
	if f == nil {
		return Open(path, opts)
	}
	s := new(privateSource)
	return (*Source)(s), s.OpenListed(f, opts)
}

// IsSmall reports whether a query with these options scans f, which may be nil, as a whole and without a log.
func (o *privateOptions) IsSmall(f *listed.File) bool { return f != nil && (*Options)(o).isSmall(f) }

func (o *Options) isSmall(f *listed.File) bool {
	format := o.formatFor(f.Format())
	recordsFit := o.MaxRecordBytes <= 0 || f.Info.Size <= int64(o.MaxRecordBytes)
	return f.Info.Size <= smallFileBytes && recordsFit && format.Plain() && format.Maybe == frame.Auto
}

// SmallBytes returns the size that the file of s had when it was listed. ok is false unless [privateOptions.IsSmall] holds
// for that file.
func (s *privateSource) SmallBytes() (size int64, ok bool) {
	if s.small == nil {
		return 0, false
	}
	return s.small.Info.Size, true
}

// Inputs is like [Source.Inputs], but leaves the Log of a small file nil.
func (s *privateSource) Inputs() ([]Input, error) { return (*Source)(s).inputs() }

// logOf returns the log of s, which must be a single log or stream. It opens that of a small file.
func (s *Source) logOf() (*reader.Log, error) {
	f := s.small
	if f == nil {
		return s.log.Log, nil
	}
	f.once.Do(func() { f.log, f.err = s.opts.openReader(f.FS(), f.Path) })
	return f.log, f.err
}

// openListed returns a source with a log, which reads f in the given format.
func openListed(f *listed.File, format frame.Format, opts *Options) (*Source, error) {
	log, err := opts.openReader(f.FS(), f.Path)
	if err != nil {
		return nil, err
	}
	s := FromLog(log)
	s.opts, s.owned, s.format = opts, log, format
	if !format.Plain() {
		s.file, s.streamed = f.Handle(), true
	}
	return s, nil
}

// openChanged is like openListed for a file that has changed since it was listed, and now has the given size.
func openChanged(f *listed.File, size int64, opts *Options) (*Source, error) {
	format, err := frame.Detect(io.NewSectionReader(f, 0, size), size)
	if err != nil {
		return nil, err
	}
	return openListed(f, opts.formatFor(format), opts)
}

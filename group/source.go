package group

import (
	"slices"
	"strconv"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// source is the topic, partition or plain file that a group consumes.
type source struct {
	loc    store.Location // as the caller named it
	fs     vfs.FS         // of loc
	place  offsets.Place
	shared *reader.Log // the log of a partition that is open in this process, or nil
}

func newSource(loc store.Location) (source, error) {
	place, err := offsets.Locate(loc)
	return source{loc: loc, fs: loc.FS(), place: place}, err
}

// pinned reports whether one partition of a topic was asked for, and which.
func (s *source) pinned() (number int, ok bool) {
	return s.place.Partition, s.place.Topic != "" && s.place.Partition >= 0
}

// numbers are those of the partitions that consumers see now, ascending.
func (s *source) numbers() ([]int, error) {
	if s.place.Topic == "" {
		return []int{0}, nil
	}
	meta, err := private.Of(&topic.Options{}).ReadMeta(s.place.Dir)
	if err != nil {
		return nil, err
	}
	shown := meta.Consumed()
	if number, ok := s.pinned(); ok {
		if !slices.Contains(shown, number) {
			return nil, nil
		}
		return []int{number}, nil
	}
	return shown, nil
}

// log returns the location of a partition.
func (s *source) log(number int) store.Location {
	if s.place.Topic == "" {
		return s.loc
	}
	return s.place.Dir.Join(strconv.Itoa(number))
}

// key names partition number in the offsets file.
func (s *source) key(number int) string { return s.place.Key(number) }

// open opens partition number for reading. A last line without its newline is
// no record here: it may still grow, and nobody would be given the rest of it.
// own says whether the caller has to close it.
func (s *source) open(number int, o *Options) (log *reader.Log, own bool, err error) {
	if s.shared != nil {
		return s.shared, false, nil
	}
	log, err = reader.Open(s.log(number).Path(), o.forReader(s.fs))
	return log, true, err
}

func (o *Options) forReader(fsys vfs.FS) *reader.Options {
	return &reader.Options{WholeLines: true, MaxRecordBytes: o.MaxRecordBytes, Poll: o.Poll, Logger: o.Logger, FS: fsys}
}

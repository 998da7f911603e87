package merkle

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// IsTopic reports whether loc is a topic or a partition. Anything else is an error, because it cannot be an audit log.
// So is a location whose backend cannot be verified.
func IsTopic(loc store.Location) (bool, error) {
	if err := loc.Need("open", store.Verification); err != nil {
		return false, err
	}
	if !loc.Can(store.Segments) {
		ok, err := topicfile.Exists(loc)
		if !ok && err == nil {
			_, err = loc.Stat()
		}
		return ok, err
	}
	fsys, path := loc.FS(), loc.Path()
	switch local, err := segment.Locate(fsys, path); {
	case errors.Is(err, segment.ErrTopic):
		return true, nil
	case err != nil:
		return false, err
	case local.Plain && segment.OwnedByPartition(fsys, path):
		return false, fmt.Errorf("%s is one file of a partition; use its directory, %s", path, filepath.Dir(path))
	case local.Plain:
		return false, fmt.Errorf("%s: %w: a plain file cannot be signed", path, ErrNotAudit)
	}
	return false, segment.CheckTopicLost(fsys, path)
}

// Storage reads the start and the stored hashes of one partition, from local files or from object storage. It holds no
// open files.
type Storage struct {
	Files   segment.Set   // unused if Archive is set
	Archive store.Archive // nil for local files
}

// OpenStorage returns the storage of the partition at dir.
func OpenStorage(ctx context.Context, dir store.Location) (*Storage, error) {
	if dir.Can(store.Segments) {
		return &Storage{Files: segment.LocalLog{Path: dir.Path()}.Segments(dir.FS())}, nil
	}
	archive, err := dir.OpenArchive(ctx)
	if err != nil {
		return nil, err
	}
	return &Storage{Archive: archive}, nil
}

// Start returns partition.json, if it is usable, and the offset at which readers start.
func (s *Storage) Start(ctx context.Context) (*segment.Meta, uint64, error) {
	if s.Archive != nil {
		state, err := s.Archive.State(ctx)
		return nil, state.Start, err
	}
	meta, ok, err := segment.ReadMeta(s.Files.FS, s.Files.Local.Path)
	if _, corrupt := errors.AsType[*segment.CorruptError](err); ok || err != nil && !corrupt {
		return &meta, meta.Start, err
	}
	pairs, err := s.Files.Pairs()
	if len(pairs) == 0 {
		return nil, 0, err
	}
	return nil, pairs[0].Base, err
}

// Hashes returns the stored hashes of c, which must have been read before the call. They are not authenticated.
func (s *Storage) Hashes(ctx context.Context, c *Checkpoint) (HashSource, error) {
	if s.Archive != nil {
		return func(level int, index int64, dst []byte) error {
			if len(dst) == 0 {
				return nil
			}
			return AsMismatch(s.Archive.Hashes(ctx, level, index, dst))
		}, nil
	}
	tree, err := OpenTree(s.Files.FS, s.Files.Local.Path, c)
	if err != nil {
		return nil, err
	}
	return tree.Read, nil
}

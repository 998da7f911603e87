package erase

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// checkAccess returns an error if the erasure would stop halfway in this partition, at a file that it cannot change.
// A dry run needs no such access.
func (p *part) checkAccess(ctx context.Context) (err error) {
	if !p.Execute {
		return nil
	}
	defer func() {
		if errors.Is(err, fs.ErrPermission) && !errors.Is(err, vfs.ErrAppendOnly) && !errors.Is(err, vfs.ErrImmutable) {
			err = fmt.Errorf("%w; change the permissions or run as the owner, and repeat the erasure", err)
		}
	}()
	dead, err := p.deadDirs()
	if err != nil {
		return err
	}
	opts := private.Of(p.writerOptions(nil))
	if err := opts.MayErase(p.location(), p.entry); err != nil {
		return err
	}
	if err := p.checkQuarantines(p.Path); err != nil {
		return err
	}
	var refused error
	all := erasure.Entry{Records: []erasure.Range{{To: math.MaxUint64}}}
	for _, dir := range dead {
		if err := p.checkQuarantines(dir); err != nil {
			return err
		}
		if err := opts.MayErase(store.Local(p.fs, dir), all); err != nil && !errors.Is(err, partition.ErrNotLog) {
			refused = err
		}
	}
	if refused == nil {
		return nil
	}

	// Dead letters that cannot be changed matter only if a dry run finds something to erase among the letters.
	trial := *p
	trial.job = new(*p.job)
	trial.Execute = false
	if err := trial.eraseLetters(ctx); err != nil || trial.DeadLetters == 0 {
		return err
	}
	return refused
}

// checkQuarantines returns an error if this process may not overwrite a quarantine file in dir. It skips compressed
// files and links, which an erasure never overwrites.
func (p *part) checkQuarantines(dir string) error {
	names, err := p.fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		if filename.Classify(name).Kind != filename.Quarantine || strings.Contains(name, filename.BadExt) || segment.RequireRegular(p.fs, path) != nil {
			continue
		}
		if err := vfs.CheckWrite(p.fs, path); err != nil {
			return err
		}
	}
	return nil
}

package partition

import (
	"errors"
	"fmt"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/erasure"
)

// listedAsErased returns the function for [segment.RecoverOptions.Erased]. That reads the list at its first call.
func (o *fileOwner) listedAsErased() func(offset uint64) (bool, error) {
	load := sync.OnceValues(func() (*erasure.List, error) { return erasure.Load(o.loc) })
	return func(offset uint64) (bool, error) {
		list, err := load()
		return list.Changes(offset, offset+1), err
	}
}

// refuseErasedOffsets returns an error if the list of erasures reaches past next, where the recovered log ends. New
// records would get listed offsets, and a repair would erase them.
func (o *fileOwner) refuseErasedOffsets(next uint64) error {
	if o.opts.mirror.on { // A copy gets the list before the records that it names.
		return nil
	}
	exceeds, err := erasure.Exceeds(o.loc, next)
	advice := "run 'jlq repair " + human.ShellPath(o.local.Path) + "'"
	if _, damaged := errors.AsType[*CorruptError](err); damaged {
		o.warn(fmt.Sprintf("%v; %s", err, advice)) // appends do not depend on the list
		return nil
	} else if !exceeds {
		return err
	}
	return &CorruptError{Path: o.loc.Join(filename.Erasures).Path(), Offset: next, Err: notice.Advise(
		errors.New("erased records are listed past the end of the log"), notice.Remedyf("restore its last segments, or %s to accept their loss", advice))}
}

package offsets

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// spares names the files that stand by for a full disk. offsets.json and its previous version can each occupy one.
var spares = []string{"0", "1", "2"}

// Reserve creates what a registered group needs on a full disk: the spare files, the reserve, and the directories that
// members lock to claim the partitions. Those suit files of permission perm, or of the log's if perm is 0.
func Reserve(p Paths, group string, partitions []int, perm fs.FileMode) error {
	if !p.hasSpares() {
		return nil
	}
	dir, dirErr := p.Dir.FS().Stat(p.Path)
	file, err := p.Dir.FS().Stat(p.File)
	// A consumer that may write the log's directory, but not its files, could not use directories that this process makes.
	if err := errors.Join(dirErr, err); err != nil || dir.Mode&^file.Mode&0o022 != 0 {
		return unlessOptional(err)
	}
	for _, n := range partitions {
		if err := store.Mkdirs(vfs.Like(p.Dir.FS(), p.Model()), p.ClaimDir(group, n).Path(), perm, 3); err != nil {
			return unlessOptional(err)
		}
	}
	return unlessOptional(growSpares(p.inherit(), p))
}

// replace makes data the content of offsets.json. On a full disk, it overwrites a spare file and makes offsets.json a
// hard link to that. The spare file keeps its own name too, so a producer never gets its blocks.
//
//	power fails before        result on a full disk, where .prev never changes
//	the spare file is synced  no change, because nothing reads a spare file
//	its link is renamed       no change, apart from that link, which the next call removes
//	the directory is synced   the complete old or new version
func replace(fsys vfs.FS, p Paths, data []byte, perm fs.FileMode) error {
	err := vfs.ReplaceKeep(fsys, p.File, p.Prev(), data, perm)
	if err == nil && p.hasSpares() {
		return unlessOptional(growSpares(fsys, p))
	} else if !vfs.NoSpace(err) || shortage.FailedSync(err) {
		return err
	}
	// The link is not made in the log's directory, which may need a new block for one more name.
	link := p.spare(filename.Next)
	if err := unlessOptional(fsys.Remove(link)); err != nil {
		return err
	}
	for _, name := range spares {
		info, statErr := fsys.Lstat(p.spare(name))
		if statErr != nil || !unused(info) {
			continue
		}
		// The file may have been offsets.json until a process was killed before it synced the directory. A power loss
		// must not give that name back to a half-written file.
		if err := fsys.SyncDir(p.Dir.Path()); err != nil {
			return err
		}
		padding := slices.Repeat([]byte(" "), max(0, int(info.Size)-len(data))) // A shorter file would give up blocks.
		if err = vfs.Overwrite(fsys, p.spare(name), slices.Concat(data[:len(data)-1], padding, []byte("\n"))); vfs.IsDiskFull(err) {
			continue // The file is too small, or the file system copies on write.
		} else if err != nil {
			return err
		}
		if err := fsys.Link(p.spare(name), link); err != nil {
			return err
		}
		return vfs.CommitTemp(fsys, link, p.File)
	}
	return fmt.Errorf("%w; free a few kilobytes on this file system", err)
}

// growSpares gives each spare file twice the size of offsets.json, once the groups directory exists, and then refills the
// reserve. It needs no lock, because it only appends spaces, or removes a second name. It needs no sync, because the next
// call makes up for what a power loss takes.
func growSpares(fsys vfs.FS, p Paths) error {
	file, err := fsys.Stat(p.File)
	if err != nil || !unused(file) { // If offsets.json is a spare file, its size includes the padding.
		return err
	}
	size := min((2*file.Size/blockBytes+1)*blockBytes, maxFileBytes)
	for _, name := range spares {
		info, err := fsys.Lstat(p.spare(name))
		if err == nil && info.Links > 1 && !isPrevious(fsys, p, info) {
			info, err = vfs.Info{}, fsys.Remove(p.spare(name)) // A backup of hard links would keep it in use for good.
		} else if errors.Is(err, fs.ErrNotExist) {
			err = store.Mkdirs(fsys, p.spare(""), 0, 2)
		} else if err == nil && (info.Size >= size || !unused(info)) {
			continue
		}
		if err != nil {
			return err
		}
		f, err := fsys.Open(p.spare(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0)
		if err != nil {
			return err
		}
		_, err = f.Write(slices.Repeat([]byte(" "), int(size-info.Size)))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	RefillReserve(p)
	return nil
}

// hasSpares reports whether the log is of a kind that has spare files. No retention frees space in a plain file.
func (p Paths) hasSpares() bool { return !p.Plain && p.Dir.Can(store.Segments) }

// isPrevious reports whether a file is the previous version of offsets.json.
func isPrevious(fsys vfs.FS, p Paths, info vfs.Info) bool {
	previous, err := fsys.Stat(p.Prev())
	return err == nil && previous.Same(info)
}

// spare returns a path in the directory of the spare files. Release 0.8.0 takes that for a group's lock directory, so
// it can still delete the log.
func (p Paths) spare(name string) string { return p.ClaimDir(filename.Spares, 0).Join(name).Path() }

// unused reports whether a file has no second name, which would be offsets.json, its previous version, or in a backup.
func unused(info vfs.Info) bool { return info.Mode.IsRegular() && info.Links == 1 }

// unlessOptional returns err, unless that only keeps this process from preparing for a full disk for now.
func unlessOptional(err error) error {
	if vfs.Shortage(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

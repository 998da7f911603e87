package index

import (
	"errors"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

// pair is a records file and its index, open for reading. Each Info is from the time of the
// open.
type pair struct {
	fs         vfs.FS
	recs       vfs.File
	recsInfo   vfs.Info
	idx        vfs.File // nil if the index is missing
	idxInfo    vfs.Info
	missing    error // the error from opening the index, if idx is nil
	recordPath string
	indexPath  string

	needsRecount bool // a scan has found lines that are blank or misencoded
}

// openPair opens the index before the records, so that every entry within its size refers to
// a line within theirs.
func openPair(fsys vfs.FS, records, indexPath string) (*pair, error) {
	p := &pair{fs: fsys, recordPath: records, indexPath: indexPath}
	if err := p.open(); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *pair) open() error {
	var err error
	p.idx, p.idxInfo, err = vfs.OpenRegular(p.fs, p.indexPath)
	if errors.Is(err, fs.ErrNotExist) {
		p.missing = err
	} else if err != nil {
		return err
	}
	p.recs, p.recsInfo, err = vfs.OpenRegular(p.fs, p.recordPath)
	if err != nil {
		return err
	}
	if p.idx != nil && p.idxInfo.Same(p.recsInfo) {
		return p.indexError(errors.New("is the records file itself"))
	}
	return nil
}

// close closes both files. They were only read, so errors do not matter.
func (p *pair) close() {
	for _, f := range []vfs.File{p.recs, p.idx} {
		if f != nil {
			f.Close()
		}
	}
}

// report returns the fields that are known before the records are read.
func (p *pair) report() Report {
	return Report{size: p.recsInfo.Size}
}

// count returns the number of records in the index.
func (p *pair) count() uint64 { return Count(p.idxInfo.Size) }

// end returns the last entry of the index, which is 0 for an empty one.
func (p *pair) end() (int64, error) {
	if p.idxInfo.Size < EntrySize {
		return 0, nil
	}
	return Entry(p.idx, p.count())
}

// checkUnchanged fails if the records file was replaced or truncated since it was opened.
// Entries that were derived from it would then not match the file at its path.
func (p *pair) checkUnchanged() error {
	now, err := p.fs.Stat(p.recordPath)
	if err != nil {
		return err
	}
	if !now.Same(p.recsInfo) {
		return p.recordsError(errReplaced)
	}
	if now.Size < p.recsInfo.Size {
		return p.recordsError(errTruncated)
	}
	return nil
}

func (p *pair) recordsError(err error) error {
	return &fs.PathError{Op: "read", Path: p.recordPath, Err: err}
}

func (p *pair) indexError(err error) error {
	return &fs.PathError{Op: "write", Path: p.indexPath, Err: err}
}

var errReplaced = errors.New("the file was replaced while it was read")

package topic

import (
	"errors"
	"io/fs"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// Listed is one topic that [List] found.
type Listed struct {
	Dir  string // topic directory
	Meta Meta   // valid if Err is nil
	Err  error  // the error from reading topic.json
}

// List returns the topics directly inside root, sorted by directory name. A topic
// with an unreadable topic.json is included with Err set.
func List(root string, opts *Options) ([]Listed, error) {
	o := opts.withDefaults()
	parent := store.Resolve(o.fs(), root)
	names, err := parent.List()
	if err != nil {
		return nil, err
	}
	var found []Listed
	for _, name := range names {
		dir := parent.Join(name)
		info, err := dir.Stat()
		if errors.Is(err, store.ErrUnavailable) {
			return nil, err
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) && dir.Can(store.Archival) { // it may be a topic
			found = append(found, Listed{Dir: dir.Path(), Err: err})
		}
		if err != nil || !info.Dir {
			continue // a dangling link or a file
		}
		t := Listed{Dir: dir.Path()}
		t.Meta, t.Err = topicfile.Read(dir)
		if errors.Is(t.Err, ErrNotTopic) {
			continue
		}
		found = append(found, t)
	}
	return found, nil
}

// IsTopic reports whether dir contains a topic.json, even a damaged one. It returns false if a
// cluster is unavailable; [OpenReader] reports that as an error.
func IsTopic(dir string, opts *Options) bool {
	o := opts.withDefaults()
	ok, _ := topicfile.Exists(store.Resolve(o.fs(), dir))
	return ok
}

package topic

import (
	"errors"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/remote"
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
	names, err := o.fs().List(root)
	if err != nil {
		return nil, err
	}
	var found []Listed
	for _, name := range names {
		dir := remote.Join(root, name)
		info, err := o.fs().Stat(dir)
		if errors.Is(err, remote.ErrUnavailable) {
			return nil, err
		}
		if err != nil || !info.Mode.IsDir() {
			continue // a dangling link, a file: no topic
		}
		t := Listed{Dir: dir}
		t.Meta, t.Err = ReadMeta(o.fs(), dir)
		if errors.Is(t.Err, ErrNotTopic) {
			continue
		}
		found = append(found, t)
	}
	return found, nil
}

// IsTopic reports whether dir contains a topic.json, even a damaged one.
func IsTopic(dir string, opts *Options) bool {
	o := opts.withDefaults()
	_, err := o.fs().Stat(filepath.Join(dir, filename.Topic))
	return err == nil
}

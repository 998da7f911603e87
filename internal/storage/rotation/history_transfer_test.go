package rotation_test

import (
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// courier copies the files of a server to the job, as rsync does: in the order of their names, each through a
// hidden temporary file, and only if its size or time has changed.
type courier struct {
	logTraits
	r    *rand.Rand
	tree *logTree
	sent map[string]os.FileInfo // the server's files, as of their last transfers
}

// deliver makes one transfer. If midway is not nil, it may be called between two files, with the lines of the second.
// All or half of that file is then in the temporary one.
func (c *courier) deliver(midway func(arriving []logLine)) {
	var changed []string
	for _, from := range c.tree.below(serverRoot) {
		_, present := c.tree.files[jobRoot+strings.TrimPrefix(from, serverRoot)]
		now, then := c.tree.stat(from), c.sent[from]
		if !present || now.Size() != then.Size() || !now.ModTime().Equal(then.ModTime()) {
			changed = append(changed, from)
		}
	}
	interruptAt := -1
	switch {
	case midway == nil || len(changed) < 2:
	case c.interruption == afterFirstFile:
		interruptAt = 1
	case c.interruption == atRandom && percent(c.r, 60):
		interruptAt = 1 + c.r.IntN(len(changed)-1)
	}

	if percent(c.r, 70) {
		c.deleteExtra()
	} else {
		defer c.deleteExtra() // This is rsync's --delete-after.
	}
	for i, from := range changed {
		to := jobRoot + strings.TrimPrefix(from, serverRoot)
		temporary := path.Dir(to) + "/." + path.Base(to) + ".Xy12Zw"
		data, err := os.ReadFile(c.tree.abs(from))
		require.NoError(c.tree.t, err)
		if i == interruptAt {
			c.tree.write(temporary, os.O_TRUNC, data[:len(data)/oneOf(c.r, 1, 2)], time.Time{})
			midway(c.tree.files[from])
		}
		c.sent[from] = c.tree.stat(from)
		var modified time.Time
		if !c.dropsTimes {
			modified = c.sent[from].ModTime()
		}
		c.tree.write(temporary, os.O_TRUNC, data, modified)
		c.tree.files[temporary] = slices.Clone(c.tree.files[from])
		c.tree.rename(temporary, to)
	}
}

// deleteExtra deletes the files that the server no longer has, if the transfer does that.
func (c *courier) deleteExtra() {
	for _, path := range c.tree.below(jobRoot) {
		_, kept := c.tree.files[serverRoot+strings.TrimPrefix(path, jobRoot)]
		if !kept && c.transfer == rsyncDelete {
			c.tree.remove(path)
		}
	}
}

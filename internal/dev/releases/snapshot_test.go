package releases

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/module"

	"example.com/jlq/internal/base/filename"
)

const (
	// listName is the file that keeps what git does not. It has the modification time and the name of each
	// file and each empty directory. The name of a directory ends with a slash.
	listName = "files.txt"

	// neutralDir stands for the site's directory in a mirror's file, which stores an absolute path.
	neutralDir = "/data"
)

// memberHost matches the host name in the file of a group's member.
var memberHost = regexp.MustCompile(`"host":"[^"]*"`)

// save copies the site's files to the new directory dst, without the names of this machine.
func (s *site) save(dst string) {
	var list strings.Builder
	files := os.DirFS(s.dir)
	require.NoError(s.t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		require.NoError(s.t, err)
		info, err := entry.Info()
		require.NoError(s.t, err)
		modified := info.ModTime().UTC().Format("2006-01-02T15:04:05.000000000Z")
		if entry.IsDir() {
			children, err := fs.ReadDir(files, name)
			if len(children) == 0 {
				fmt.Fprintf(&list, "%s %s/\n", modified, name)
			}
			return err
		}
		if strings.HasSuffix(name, "/jlq-spare/0/reserve") {
			return nil // It has half a megabyte of spaces, and the format allows it to be missing.
		}
		require.NoError(s.t, module.CheckFilePath(name), "the name must be valid in a module and on Windows")
		fmt.Fprintf(&list, "%s %s\n", modified, name)

		text := s.read(name)
		if path.Base(name) == filename.Mirror {
			text = strings.ReplaceAll(text, s.dir, neutralDir)
		}
		if path.Base(path.Dir(name)) == "members" {
			text = memberHost.ReplaceAllString(text, `"host":"example"`)
		}
		require.NotContains(s.t, text, s.dir, "%s has a path of this machine", name)
		target := filepath.Join(dst, name)
		require.NoError(s.t, os.MkdirAll(filepath.Dir(target), 0o755))
		return os.WriteFile(target, []byte(text), 0o644)
	}))
	require.NoError(s.t, os.WriteFile(filepath.Join(dst, listName), []byte(list.String()), 0o644))
}

// load fills the site with the files that save put in src. As after cp -a, only their inodes are new.
func (s *site) load(src string) {
	list, err := os.ReadFile(filepath.Join(src, listName))
	require.NoError(s.t, err)
	for line := range strings.Lines(string(list)) {
		stamp, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		modified, err := time.Parse(time.RFC3339Nano, stamp)
		require.NoError(s.t, err)
		if strings.HasSuffix(name, "/") {
			require.NoError(s.t, os.MkdirAll(s.path(name), 0o700))
			continue
		}
		data, err := os.ReadFile(filepath.Join(src, name))
		require.NoError(s.t, err)
		text := string(data)
		if path.Base(name) == filename.Mirror {
			prefix, err := json.Marshal(s.dir + string(filepath.Separator))
			require.NoError(s.t, err)
			text = strings.ReplaceAll(text, `"`+neutralDir+"/", strings.TrimSuffix(string(prefix), `"`))
		}
		s.write(name, text)
		require.NoError(s.t, os.Chtimes(s.path(name), time.Time{}, modified))
	}
}

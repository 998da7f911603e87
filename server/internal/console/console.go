// Package console holds the web console that jlq serve offers: static files
// that talk to the HTTP API from the browser. There is no build step; what is
// in static/ is what the browser runs.
package console

import (
	"embed"
	"io/fs"
)

//go:embed static
var static embed.FS

// Files returns the files of the console, with index.html at the root. The
// page expects to find the others under static/, relative to its own URL.
func Files() fs.FS {
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic(err) // Sub fails only for an invalid path, and this one is constant.
	}
	return files
}

package server

import (
	"flag"
	"testing"

	"example.com/jlq/internal/dev/testplan"
)

var update = flag.Bool("update", false, "rewrite testdata/surface/routes.txt")

// TestSurface keeps the list of routes current.
func TestSurface(t *testing.T) {
	var lines []string
	for _, r := range new(Server).routes() {
		lines = append(lines, r.pattern)
	}
	for _, r := range shipperRoutes() {
		lines = append(lines, r.pattern)
	}
	testplan.Surface(t, "routes", lines, *update)
}

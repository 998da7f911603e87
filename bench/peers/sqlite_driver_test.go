//go:build sqlite

package peers

// The driver takes minutes to compile, so it has a build tag.
import _ "github.com/mattn/go-sqlite3"

//go:build unix && !linux

package shell

import (
	"errors"
	"os"
)

// memoryFile fails, because only Linux has files that exist only in memory. It is a variable, as it is there for the tests.
var memoryFile = func() (*os.File, error) { return nil, errors.ErrUnsupported }

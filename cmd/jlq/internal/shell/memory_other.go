//go:build unix && !linux

package shell

import (
	"errors"
	"os"
)

// memoryFile fails, because only Linux has files that exist only in memory. It is a variable, as it is there for the tests.
var memoryFile = func() (*os.File, error) { return nil, errors.ErrUnsupported }

// growPipe does nothing, because only Linux can change the size of a pipe.
func growPipe(int, int) {}

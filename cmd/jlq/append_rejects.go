package main

import (
	"fmt"
	"io/fs"
	"os"
)

// refuseRejectsAsInput fails if the --on-bad file is one of the input files, under any name. append would otherwise read
// each line that it rejects again, and could fill the disk. A terminal or /dev/null may be both.
func (c *appendCommand) refuseRejectsAsInput(files []string) error {
	if c.onBad == "fail" || c.onBad == "skip" {
		return nil
	}
	rejects, err := os.Stat(c.onBad)
	if err != nil || rejects.Mode()&(fs.ModeDevice|fs.ModeSocket) != 0 {
		return nil // A new file is no input, and opening the file reports any other error.
	}
	for _, name := range files {
		var input fs.FileInfo
		if name != stdinArg {
			input, err = os.Stat(name)
		} else if stdin, ok := c.stdin.(*os.File); ok {
			name = stdinName
			input, err = stdin.Stat()
		}
		if err != nil {
			return err
		}
		if input != nil && os.SameFile(input, rejects) {
			return &usageError{fmt.Errorf("append: --on-bad %s is also the input (%s); nothing was stored", c.onBad, name), "pass another file to --on-bad"}
		}
	}
	return nil
}

package vfs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnchorJoinsEveryKindOfPath(t *testing.T) {
	wd := &workDir{`C:\home\app`}
	for name, want := range map[string]string{
		`log`:              `C:\home\app\log`,
		`../log`:           `C:\home\log`,
		`\log`:             `C:\log`,
		`c:log`:            `C:\home\app\log`,
		`D:log`:            `D:log`,
		`D:\log`:           `D:\log`,
		`\\host\share\log`: `\\host\share\log`,
	} {
		require.Equal(t, want, wd.join(name), name)
	}
}

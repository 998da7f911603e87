package stracetest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	calls, err := Parse(`10    write(3</d/f>, "a) = 1", 6)      = 6
10    fdatasync(3</d/f> <unfinished ...>
11    read(4</d/g>,  <unfinished ...>
12    --- SIGURG {si_signo=SIGURG, si_code=SI_TKILL, si_pid=10, si_uid=0} ---
12    openat(AT_FDCWD</d>, "h", O_RDONLY) = -1 ENOENT (No such file or directory)
11    <... read resumed>"x", 8)         = 1
10    <... fdatasync resumed>)          = 0
11    futex(0x1, FUTEX_WAIT_PRIVATE, 0, NULL <unfinished ...>
12    ???( <unfinished ...>
10    exit_group(0)                     = ?
11    <... futex resumed>)              = ?
11    +++ exited with 0 +++
`)
	require.NoError(t, err)
	require.Equal(t, []Call{
		{"write", `3</d/f>, "a) = 1", 6`, "6"},
		{"fdatasync", "3</d/f>", "0"},
		{"read", `4</d/g>, "x", 8`, "1"},
		{"openat", `AT_FDCWD</d>, "h", O_RDONLY`, "-1 ENOENT (No such file or directory)"},
		{"futex", "0x1, FUTEX_WAIT_PRIVATE, 0, NULL", "?"},
		{"???", "", "?"},
		{"exit_group", "0", "?"},
	}, calls)

	calls, err = Parse("getpid() = 7\n") // without -f
	require.NoError(t, err)
	require.Equal(t, []Call{{"getpid", "", "7"}}, calls)

	for _, invalid := range []string{"10 <... read resumed>) = 0\n", "10 read(3, \n", "% time seconds\n"} {
		_, err := Parse(invalid)
		require.Error(t, err, invalid)
	}
}

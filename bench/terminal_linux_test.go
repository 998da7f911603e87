package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gdamore/tcell/v3/vt"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const screenColumns, screenRows = 80, 24

// terminal is a process on a pseudo-terminal. An emulator keeps the screen, because programs
// send only the cells that change.
type terminal struct {
	tb      testing.TB
	cmd     *exec.Cmd
	pty     *os.File
	screen  vt.MockTerm
	start   time.Time
	output  chan terminalOutput
	readErr error // valid once output is closed
}

// terminalOutput has its time of arrival, so that the emulator's work is not measured.
type terminalOutput struct {
	data []byte
	at   time.Time
}

// startOnTerminal starts a command without the user's settings. The caller must close the result.
func startOnTerminal(tb testing.TB, args []string) *terminal {
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(tb, err)
	fd := int(pty.Fd())
	require.NoError(tb, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	require.NoError(tb, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: screenColumns, Row: screenRows}))
	n, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	require.NoError(tb, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(tb, err)

	cmd, home := exec.Command(args[0], args[1:]...), tb.TempDir()
	cmd.Env = []string{"HOME=" + home, "TMPDIR=" + home, "TERM=screen-256color", "LC_ALL=C.UTF-8", "TZ=UTC"}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	screen := vt.NewMockTerm(vt.MockOptSize{X: screenColumns, Y: screenRows})
	require.NoError(tb, screen.Start())

	t := &terminal{tb: tb, cmd: cmd, pty: pty, screen: screen, output: make(chan terminalOutput, 1024), start: time.Now()}
	require.NoError(tb, errors.Join(cmd.Start(), tty.Close()))
	go func() {
		defer close(t.output)
		for t.readErr == nil {
			data, n := make([]byte, 4096), 0
			n, t.readErr = pty.Read(data)
			t.output <- terminalOutput{data[:n], time.Now()}
		}
	}()
	return t
}

// await returns the time from the start of the process until new output made the screen match want.
// If that time would exceed limit, it returns limit and false.
func (t *terminal) await(want *regexp.Regexp, limit time.Duration) (time.Duration, bool) {
	expired := time.After(time.Until(t.start.Add(limit)))
	for {
		select {
		case <-expired:
			return limit, false
		case out, open := <-t.output:
			if !open {
				t.tb.Fatalf("%s ended before it showed %s: %v\n%s", t.cmd, want, t.readErr, t.text())
			}
			_, err := t.screen.Write(out.data)
			require.NoError(t.tb, err)
			if want.MatchString(t.text()) {
				return out.at.Sub(t.start), true
			}
		}
	}
}

func (t *terminal) text() string {
	var text strings.Builder
	for y := range vt.Row(screenRows) {
		for x := range vt.Col(screenColumns) {
			text.WriteString(cmp.Or(t.screen.GetCell(vt.Coord{X: x, Y: y}).C, " "))
		}
		text.WriteByte('\n')
	}
	return text.String()
}

// peakMiB returns the peak memory of the running process. Unlike ru_maxrss, it excludes the parent's.
func (t *terminal) peakMiB() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", t.cmd.Process.Pid))
	require.NoError(t.tb, err)
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(value, &kib)
	require.NoError(t.tb, err)
	return kib / 1024
}

// cpuPercent returns the share of one core that the process uses during the coming period.
func (t *terminal) cpuPercent(period time.Duration) float64 {
	before := cpuTimeOf(t.tb, t.cmd.Process)
	time.Sleep(period)
	return 100 * float64(cpuTimeOf(t.tb, t.cmd.Process)-before) / float64(period)
}

// cpuTimeOf returns the CPU time that a running process has used.
func cpuTimeOf(tb testing.TB, p *os.Process) time.Duration {
	clock := int32(^p.Pid<<3 | 2) // as in clock_getcpuclockid(3); /proc has only steps of 10 ms
	var used unix.Timespec
	require.NoError(tb, unix.ClockGettime(clock, &used))
	return time.Duration(used.Nano())
}

// close kills the process, because a busy peer does not read its keyboard.
func (t *terminal) close() {
	require.NoError(t.tb, unix.Kill(-t.cmd.Process.Pid, unix.SIGKILL))
	for range t.output {
	}
	_, err := t.cmd.Process.Wait()
	require.NoError(t.tb, errors.Join(err, t.pty.Close(), t.screen.Close()))
}

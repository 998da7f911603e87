package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
)

func TestMain(m *testing.M) {
	// With the race detector each of the hundreds of processes would sleep a
	// second before it ends.
	os.Setenv("GORACE", strings.TrimSpace("atexit_sleep_ms=0 "+os.Getenv("GORACE")))
	// Scripts spend much of their time waiting. -parallel still overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(4*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	completeTime = time.Minute
	testscript.Main(withDefaultSignals{m}, map[string]func(){"jlq": main})
}

// run executes a command line in this process, and returns the exit code.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newApp(stdin, stdout, stderr).run(args)
}

// withDefaultSignals runs the tests so that their child processes ignore no signal. A child
// inherits an ignored signal, such as SIGHUP under nohup, but not one that its parent handles.
type withDefaultSignals struct{ *testing.M }

func (m withDefaultSignals) Run() int {
	// The commands run in UTC, in this process and in its children. A script that tests another zone sets TZ.
	time.Local = time.UTC
	if err := os.Setenv("TZ", "UTC"); err != nil {
		panic(err)
	}
	for _, sig := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	return m.M.Run()
}

// TestScripts runs the scripts in testdata/script. They have these commands in
// addition to those of testscript:
//
//	code N PROG ARGS…          run PROG like exec and expect exit code N
//	repeat N TEXT              print TEXT N times, with %d replaced by the line's index
//	start NAME OUT PROG ARGS…  run PROG in the background as $PID, with stdout in OUT and stderr in OUT.err
//	finish NAME SIGNAL N       send INT, TERM, HUP or no signal (-), then expect exit code N
//	await FILE REGEXP          wait until FILE matches
//	eventually RE PROG ARGS…   rerun PROG until its stdout or stderr matches; with !, until neither does
//	nobody N PROG ARGS…        like code, as a user who owns no files
//
// $INPUTS is the repository's testdata/inputs. Copy a file before writing to it.
//
// The extra conditions are [root], [nobody] if that user is available, and [ci] at that
// level of testplan or a higher one.
//
// A script has level ci, unless it declares another in a line such as "# level: default".
// With "# level: concurrent", it has level ci and also runs under the race detector.
// A default script finds only the programs of macOS, and those that its [exec:PROG] conditions name.
func TestScripts(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(filepath.Join("testdata", "script", "*.txt"))
	require.NoError(t, err)
	inputs, err := filepath.Abs(filepath.Join("..", "..", "testdata", "inputs"))
	require.NoError(t, err)
	deadline, _ := t.Deadline()
	testscript.RunT(scriptT{t}, testscript.Params{
		Files:               files,
		Deadline:            deadline,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			env.Values[started{}] = map[string]*exec.Cmd{}
			env.Setenv("INPUTS", inputs)
			env.Setenv("NO_COLOR", "1")
			env.Setenv("TZ", "UTC")
			env.Setenv("GORACE", os.Getenv("GORACE"))
			limitToMacOS(env.T().(scriptT).T, env)
			return nil
		},
		Condition: condition,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"code": codeOf, "repeat": repeat, "start": start, "finish": finish, "await": await, "eventually": eventually, "nobody": asNobody,
		},
	})
}

// scriptT logs the output of passing commands only with -v. Otherwise go test -json would
// also get all of it, which is nearly a million lines.
type scriptT struct{ *testing.T }

func (scriptT) Verbose() bool { return flag.Lookup("test.v").Value.String() == "true" }

func (t scriptT) Run(name string, f func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) {
		declareLevel(t)
		f(scriptT{t})
	})
}

var (
	scriptLevel   = regexp.MustCompile(`(?m)^# level: (\w+)`)
	execCondition = regexp.MustCompile(`\[!?exec:([^]]+)\]`)
)

// scriptOf returns the text of the script that t runs.
func scriptOf(t *testing.T) string {
	text, err := os.ReadFile(filepath.Join("testdata", "script", filepath.Base(t.Name())+".txt"))
	require.NoError(t, err)
	return string(text)
}

// declareLevel skips t unless this run includes its script.
func declareLevel(t *testing.T) {
	switch declared := scriptLevel.FindStringSubmatch(scriptOf(t)); {
	case declared == nil:
		testplan.From(t, testplan.CI)
	case declared[1] == "concurrent":
		testplan.Concurrent(t)
	default:
		level, err := testplan.ParseLevel(declared[1])
		require.NoError(t, err)
		testplan.From(t, level)
	}
}

// limitToMacOS keeps a default script from using what a stock Mac lacks, unless it skips there.
func limitToMacOS(t *testing.T, env *testscript.Env) {
	script := scriptOf(t)
	if !strings.Contains(script, "# level: default") || strings.Contains(script, "[!linux] skip") {
		return
	}
	require.Empty(t, macshell.LinuxOnly(script), "macOS lacks this; avoid it, or add [!linux] skip")
	var programs []string
	for _, m := range execCondition.FindAllStringSubmatch(script, -1) {
		programs = append(programs, m[1])
	}
	env.Setenv("PATH", macshell.Path(t, programs...))
	env.Defer(func() {
		seen := map[string]bool{}
		require.NoError(t, filepath.WalkDir(env.WorkDir, func(path string, _ fs.DirEntry, err error) error {
			require.False(t, seen[strings.ToLower(path)], "on macOS, %s is the same file as one whose name differs in case", path)
			seen[strings.ToLower(path)] = true
			return err
		}))
	})
}

// started is the key of the processes that a script started.
type started struct{}

func condition(name string) (bool, error) {
	switch name {
	case "ci":
		return testplan.Runs(testplan.CI), nil
	case "root":
		return os.Geteuid() == 0, nil
	case "nobody":
		return canBeNobody(), nil
	}
	return false, fmt.Errorf("unknown condition %q", name)
}

func codeOf(ts *testscript.TestScript, neg bool, args []string) {
	requireCode(ts, args[0], ts.Exec(args[1], args[2:]...))
}

func requireCode(ts *testscript.TestScript, want string, err error) {
	got := 0
	if exited, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exited.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(got) != want {
		ts.Fatalf("exit code %d, want %s", got, want)
	}
}

func repeat(ts *testscript.TestScript, neg bool, args []string) {
	n, err := strconv.Atoi(args[0])
	ts.Check(err)
	for i := range n {
		_, err := fmt.Fprintln(ts.Stdout(), strings.ReplaceAll(args[1], "%d", strconv.Itoa(i)))
		ts.Check(err)
	}
}

func start(ts *testscript.TestScript, neg bool, args []string) {
	out, err := os.Create(ts.MkAbs(args[1]))
	ts.Check(err)
	defer out.Close()
	errs, err := os.Create(ts.MkAbs(args[1] + ".err"))
	ts.Check(err)
	defer errs.Close()
	cmd := exec.Command(lookPath(ts, args[2]), args[3:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), out, errs
	cmd.Env = append(os.Environ(), "NO_COLOR=1", "PATH="+ts.Getenv("PATH"))
	ts.Check(cmd.Start())
	ts.Setenv("PID", strconv.Itoa(cmd.Process.Pid))
	ts.Value(started{}).(map[string]*exec.Cmd)[args[0]] = cmd
	ts.Defer(func() {
		if cmd.ProcessState == nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	})
}

func lookPath(ts *testscript.TestScript, name string) string {
	path, err := exec.LookPath(name)
	ts.Check(err)
	return path
}

func finish(ts *testscript.TestScript, neg bool, args []string) {
	cmd := ts.Value(started{}).(map[string]*exec.Cmd)[args[0]]
	if sig, ok := map[string]syscall.Signal{"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP}[args[1]]; ok {
		ts.Check(cmd.Process.Signal(sig))
	}
	done := time.AfterFunc(hangTimeout, func() { _ = cmd.Process.Kill() })
	defer done.Stop()
	requireCode(ts, args[2], cmd.Wait())
}

func await(ts *testscript.TestScript, neg bool, args []string) {
	poll(ts, neg, args[1], func() (string, error) {
		text, err := os.ReadFile(ts.MkAbs(args[0]))
		return string(text), err
	})
}

func eventually(ts *testscript.TestScript, neg bool, args []string) {
	poll(ts, neg, args[0], func() (string, error) {
		err := ts.Exec(args[1], args[2:]...)
		if _, exited := errors.AsType[*exec.ExitError](err); !exited {
			ts.Check(err)
		}
		return ts.ReadFile("stdout") + ts.ReadFile("stderr"), nil
	})
}

// hangTimeout ends a wait for something that will never happen.
const hangTimeout = time.Minute

// poll waits until the result of read matches pattern or, with neg, does not.
func poll(ts *testscript.TestScript, neg bool, pattern string, read func() (string, error)) {
	re := regexp.MustCompile("(?m)" + pattern)
	for start := time.Now(); ; time.Sleep(5*time.Millisecond + time.Since(start)/10) {
		text, err := read()
		if err == nil && re.MatchString(text) != neg {
			return
		}
		if time.Since(start) > hangTimeout {
			ts.Fatalf("timed out waiting on %q (error: %v):\n%s", pattern, err, text)
		}
	}
}

// asNobody runs a command as a user who owns nothing. For that, the
// directories above the script's have to be open to others.
func asNobody(ts *testscript.TestScript, neg bool, args []string) {
	path := lookPath(ts, args[1])
	for _, dir := range []string{filepath.Dir(path), ts.MkAbs(".")} {
		for ; strings.HasPrefix(dir, filepath.Clean(os.TempDir())+"/"); dir = filepath.Dir(dir) {
			info, err := os.Stat(dir)
			ts.Check(err)
			ts.Check(os.Chmod(dir, info.Mode().Perm()|0o005))
		}
	}
	cmd := exec.Command(path, args[2:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), ts.Stdout(), ts.Stderr()
	if stdin, err := os.Open(ts.MkAbs("stdin")); err == nil {
		defer stdin.Close()
		cmd.Stdin = stdin
	}
	cmd.SysProcAttr = nobodyAttr()
	requireCode(ts, args[0], cmd.Run())
}

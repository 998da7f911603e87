package faulttest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A call is one system call on a file of a log.
type call struct {
	name string // of the system call
	file string // base name
	nth  int    // of its name on this file, from 1
}

func (c call) String() string { return fmt.Sprintf("%s(%s) #%d", c.name, c.file, c.nth) }

const anyChange = "change"

// A fault says what happens instead of one call.
type fault struct {
	at    call          // with the name anyChange, the nth call that changes any file
	errno syscall.Errno // it fails with this and does nothing; 0: the process is killed
	short bool          // a write writes all but its last byte; the next one fails with errno
}

func (f fault) String() string {
	switch {
	case f.short:
		return fmt.Sprintf("%v short, then %v", f.at, f.errno)
	case f.errno != 0:
		return fmt.Sprintf("%v %v", f.at, f.errno)
	}
	return fmt.Sprintf("%v killed", f.at)
}

// knownCalls are the system calls on files that the program makes, and where
// their arguments name the file.
var knownCalls = map[uint64]struct {
	name string
	fd   int // the argument that is a descriptor, or the directory of path
	path int // the argument that is a path; -1: none
}{
	unix.SYS_OPENAT:     {"openat", 0, 1},
	unix.SYS_NEWFSTATAT: {"newfstatat", 0, 1},
	unix.SYS_FSTAT:      {"fstat", 0, -1},
	unix.SYS_STATFS:     {"statfs", -1, 0},
	unix.SYS_MKDIRAT:    {"mkdirat", 0, 1},
	unix.SYS_UNLINKAT:   {"unlinkat", 0, 1},
	unix.SYS_RENAMEAT:   {"renameat", 0, 1},
	unix.SYS_LINKAT:     {"linkat", 0, 1},
	unix.SYS_FCHMOD:     {"fchmod", 0, -1},
	unix.SYS_FCHMODAT:   {"fchmodat", 0, 1},
	unix.SYS_UTIMENSAT:  {"utimensat", 0, 1},
	unix.SYS_FLOCK:      {"flock", 0, -1},
	unix.SYS_FTRUNCATE:  {"ftruncate", 0, -1},
	unix.SYS_FSYNC:      {"fsync", 0, -1},
	unix.SYS_FDATASYNC:  {"fdatasync", 0, -1},
	unix.SYS_READ:       {"read", 0, -1},
	unix.SYS_WRITE:      {"write", 0, -1},
	unix.SYS_PREAD64:    {"pread64", 0, -1},
	unix.SYS_PWRITE64:   {"pwrite64", 0, -1},
	unix.SYS_LSEEK:      {"lseek", 0, -1},
	unix.SYS_GETDENTS64: {"getdents64", 0, -1},
	unix.SYS_MMAP:       {"mmap", 4, -1},
	unix.SYS_FGETXATTR:  {"fgetxattr", 0, -1},
	unix.SYS_FSETXATTR:  {"fsetxattr", 0, -1},
	unix.SYS_CLOSE:      {"close", 0, -1},
	unix.SYS_FCNTL:      {"fcntl", 0, -1},
}

// tracer runs one process, stops it before each of the known calls, and puts a fault in
// the place of one. It belongs to one thread of this process. The traced process must not start
// another, whose known calls would fail with ENOSYS.
type tracer struct {
	dir   string // everything in it are the log's files
	fault *fault // nil: only watch

	pid    int
	calls  []call
	count  map[call]int // by name and file
	struck bool         // the fault was injected
	seen   map[int]bool // threads
}

// start starts the process, stopped before its first instruction. The caller
// has locked its thread.
func (tr *tracer) start(args []string, files []*os.File) error {
	// Without this, only root can install a seccomp filter. The process inherits it from this thread.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	p, err := os.StartProcess(args[0], args, &os.ProcAttr{
		Dir: tr.dir, Files: files, Env: append(os.Environ(), "NO_COLOR=1"),
		Sys: &syscall.SysProcAttr{Ptrace: true, Setpgid: true, Pdeathsig: syscall.SIGKILL},
	})
	if err != nil {
		return err
	}
	tr.pid, tr.count, tr.seen = p.Pid, map[call]int{}, map[int]bool{p.Pid: true}
	if err := p.Release(); err != nil {
		return err
	}
	var status unix.WaitStatus
	if _, err := wait(tr.pid, &status); err != nil {
		return err
	}
	options := unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_EXITKILL
	if err := unix.PtraceSetOptions(tr.pid, options); err != nil {
		return err
	}
	if err := stopAtKnownCalls(tr.pid); err != nil {
		return fmt.Errorf("install the seccomp filter: %w", err)
	}
	return unix.PtraceCont(tr.pid, 0)
}

// stopAtKnownCalls makes a stopped process install a seccomp filter, which stops it before each known call.
// PTRACE_SYSCALL would stop it twice for every call, also of the Go runtime, and those stops would take most of a test's time.
func stopAtKnownCalls(pid int) error {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the number of the call
	for number := range knownCalls {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: uint32(number), Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_TRACE})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})

	// The unused part of the stack gets a struct sock_fprog, followed by the filter that it points to.
	var saved unix.PtraceRegs
	if err := unix.PtraceGetRegs(pid, &saved); err != nil {
		return err
	}
	address := saved.Rsp - uint64(unix.SizeofSockFprog+binary.Size(filter))
	program := binary.LittleEndian.AppendUint64(nil, uint64(len(filter)))
	program = binary.LittleEndian.AppendUint64(program, address+unix.SizeofSockFprog)
	program, err := binary.Append(program, binary.LittleEndian, filter)
	if err != nil {
		return err
	}
	if _, err := unix.PtracePokeData(pid, uintptr(address), program); err != nil {
		return err
	}

	// For one step, the next instruction is replaced by SYSCALL.
	syscallInstruction, original := []byte{0x0f, 0x05}, make([]byte, 2)
	if _, err := unix.PtracePeekText(pid, uintptr(saved.Rip), original); err != nil {
		return err
	}
	if _, err := unix.PtracePokeText(pid, uintptr(saved.Rip), syscallInstruction); err != nil {
		return err
	}
	regs := saved
	regs.Rax, regs.Rdi, regs.Rsi, regs.Rdx = unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, address
	if err := unix.PtraceSetRegs(pid, &regs); err != nil {
		return err
	}
	if err := unix.PtraceSingleStep(pid); err != nil {
		return err
	}
	if _, err := wait(pid, nil); err != nil {
		return err
	}
	if err := unix.PtraceGetRegs(pid, &regs); err != nil {
		return err
	}
	if regs.Rax != 0 {
		return syscall.Errno(-regs.Rax)
	}
	if _, err := unix.PtracePokeText(pid, uintptr(saved.Rip), original); err != nil {
		return err
	}
	return unix.PtraceSetRegs(pid, &saved)
}

// wait waits for children of this thread only: those of the others are not
// ours.
func wait(pid int, status *unix.WaitStatus) (int, error) {
	for {
		tid, err := unix.Wait4(pid, status, unix.WALL|unix.WNOTHREAD, nil)
		if err != unix.EINTR {
			return tid, err
		}
	}
}

// run watches the process until it ends.
func (tr *tracer) run() (unix.WaitStatus, error) {
	for {
		var status unix.WaitStatus
		// Only its group: this thread may have started processes for other goroutines.
		tid, err := wait(-tr.pid, &status)
		if err != nil {
			return status, fmt.Errorf("wait: %w", err)
		}
		if status.Exited() || status.Signaled() {
			if tid == tr.pid {
				return status, nil
			}
			continue
		}
		sig := tr.stopped(tid, status)
		// A thread that was killed meanwhile cannot go on; its end comes next.
		if err := unix.PtraceCont(tid, int(sig)); err != nil && err != unix.ESRCH {
			return status, fmt.Errorf("go on: %w", err)
		}
	}
}

// stopped looks at a stop and returns the signal that the thread is to get.
func (tr *tracer) stopped(tid int, status unix.WaitStatus) syscall.Signal {
	sig := status.StopSignal()
	switch {
	case status.TrapCause() == unix.PTRACE_EVENT_SECCOMP:
		tr.enter(tid)
		return 0
	case sig == unix.SIGTRAP:
		return 0 // a clone
	case sig == unix.SIGSTOP && !tr.seen[tid]:
		tr.seen[tid] = true
		return 0 // the stop that every new thread begins with
	}
	return sig
}

// enter counts a call on the log's files and strikes where the fault is.
func (tr *tracer) enter(tid int) {
	var regs unix.PtraceRegs
	if unix.PtraceGetRegs(tid, &regs) != nil {
		return // The thread was killed.
	}
	k := knownCalls[regs.Orig_rax]
	path := tr.pathOf(tid, k.fd, k.path, []uint64{regs.Rdi, regs.Rsi, regs.Rdx, regs.R10, regs.R8})
	if path != tr.dir && !strings.HasPrefix(path, tr.dir+"/") {
		return
	}
	if regs.Orig_rax == unix.SYS_UNLINKAT {
		if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
			return // os.Remove would retry with rmdir, and report ENOENT instead of the fault
		}
	}
	c := call{name: k.name, file: filepath.Base(path)}
	if path == tr.dir {
		c.file = "."
	}
	tr.count[c]++
	c.nth = tr.count[c]
	tr.calls = append(tr.calls, c)
	if tr.fault != nil && tr.fault.at.name == anyChange {
		if !slices.Contains([]string{"write", "pwrite64", "ftruncate", "fsync", "fdatasync", "mkdirat", "linkat", "renameat", "unlinkat"}, c.name) {
			return
		}
		c = call{name: anyChange}
		tr.count[c]++
		c.nth = tr.count[c]
	}
	if f := tr.fault; f != nil && f.hits(c, tr.struck) {
		tr.strike(tid, &regs)
	}
}

// hits reports whether c is the call that the fault is for; the one after a
// short write is, too.
func (f *fault) hits(c call, struck bool) bool {
	if f.short && struck {
		c.nth--
		return c == f.at
	}
	return !struck && c == f.at
}

// strike injects the fault into the call that tid is about to make.
func (tr *tracer) strike(tid int, regs *unix.PtraceRegs) {
	first := !tr.struck
	tr.struck = true
	switch {
	case tr.fault.errno == 0:
		_ = unix.Kill(tr.pid, unix.SIGKILL)
		return
	case tr.fault.short && first && regs.Rdx > 1:
		regs.Rdx-- // the size of the write
	default:
		// A call without a number does nothing, and returns what Rax holds.
		regs.Orig_rax, regs.Rax = ^uint64(0), -uint64(tr.fault.errno)
	}
	_ = unix.PtraceSetRegs(tid, regs) // It fails only if the thread is dead.
}

// pathOf is the file that a call is about; "" where there is none.
func (tr *tracer) pathOf(tid, fd, path int, args []uint64) string {
	name := ""
	if path >= 0 {
		name = readString(tid, uintptr(args[path]))
		if filepath.IsAbs(name) {
			return filepath.Clean(name)
		}
		if name == "" {
			return ""
		}
	}
	at := "cwd"
	if fd >= 0 && int32(args[fd]) != unix.AT_FDCWD {
		at = "fd/" + strconv.Itoa(int(int32(args[fd])))
	}
	dir, err := os.Readlink(fmt.Sprintf("/proc/%d/%s", tr.pid, at))
	if err != nil {
		return ""
	}
	return filepath.Join(strings.TrimSuffix(dir, " (deleted)"), name)
}

// readString reads a string of the traced process, page by page: behind the
// page that it ends in there may be no memory.
func readString(tid int, addr uintptr) string {
	const page = 4096
	var text, buf []byte
	for buf = make([]byte, page); len(text) < page; {
		n := page - int(addr%page)
		got, err := unix.ProcessVMReadv(tid,
			[]unix.Iovec{{Base: &buf[0], Len: uint64(n)}}, []unix.RemoteIovec{{Base: addr, Len: n}}, 0)
		if err != nil {
			return ""
		}
		if end := bytes.IndexByte(buf[:got], 0); end >= 0 {
			return string(append(text, buf[:end]...))
		}
		text = append(text, buf[:got]...)
		addr += uintptr(got)
	}
	return ""
}

// traced is how a traced run ended.
type traced struct {
	calls  []call
	struck bool
	status unix.WaitStatus
	stderr string
}

// traceRun runs args in dir under a fault while talk has the other ends of its
// pipes. A process that does not end in time is killed, which is an error.
func traceRun(dir string, f *fault, args []string, talk func(*process) error) (*traced, error) {
	var p process
	theirs, err := p.pipes()
	if err != nil {
		return nil, err
	}
	defer p.close()
	tr := &tracer{dir: dir, fault: f}
	started, ended := make(chan error), make(chan error)
	var status unix.WaitStatus
	go func() {
		// The thread ends with this goroutine: it is not to be used again by
		// code that does not expect to be a parent.
		runtime.LockOSThread()
		err := tr.start(args, theirs)
		_ = theirs[0].Close()
		_ = theirs[1].Close()
		started <- err
		if err == nil {
			status, err = tr.run()
			ended <- err
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start: %w", err)
	}
	var hangs atomic.Bool
	limit := time.AfterFunc(runLimit, func() { hangs.Store(true); _ = unix.Kill(tr.pid, unix.SIGKILL) })
	defer limit.Stop()
	talked := talk(&p)
	err = errors.Join(<-ended, talked)
	if hangs.Load() {
		err = errors.Join(err, errors.New("it hangs"))
	}
	return &traced{tr.calls, tr.struck, status, p.said()}, err
}

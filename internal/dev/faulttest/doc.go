// Package faulttest runs the real program on a real kernel under injected
// faults. One oracle checks the result: acknowledged ⊆ stored ⊆ sent, in order,
// without gaps, and the log still accepts appends. It contains only tests.
//
//	oracle_test.go         the oracle; control_*test.go check that it detects violations
//	oracle_audit_test.go   its checks of signatures, adoptions and proofs
//	harness_test.go        builds jlq, feeds it records and collects acknowledgements
//	crash_states_test.go   the file states that crashes leave
//	trace_*                fails or kills a process at its n-th system call (ptrace)
//	matrix_*, workload_*   runs many such cases in parallel
//	sys_*                  system call errors, limits, full and read-only disks, special files
//	kill_*, group_*        kills or stops writers and consumers at random times
//	retry_*                kills producers and the server, and repeats their appends with keys
//	model_*                random sequences of all operations, compared with a model
//
// # Why not strace
//
// strace counts the occurrences for when=N per thread, and the Go runtime moves
// goroutines between threads, so strace cannot address the n-th write to a file.
// This tracer counts per file across threads. TestCallsKnown uses strace to
// check that the tracer knows every system call that jlq makes on a log.
//
// # Running
//
// A plain go test skips the tests that build jlq or kill in a loop, and any run skips those that
// need root or a missing tool. The system call matrix has about 31,000 cases, of which
// TESTPLAN=ci takes a small sample. To run every case and longer kill loops:
//
//	TESTPLAN=full go test -timeout 0 ./internal/dev/faulttest/...
package faulttest

package partition

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"example.com/jlq/internal/dev/testplan"
)

// historyEvent is a line that a process of a history prints before and after
// each operation.
type historyEvent struct {
	ID      int           // of the operation, in its process
	Kind    string        // open, append, append at, get, bounds, scan
	At      uint64        // the expected offset, or where to read
	Values  []string      // appended, or read
	Outcome historyResult // "" before the operation
	Next    uint64        // what the log said is its end
	Time    int64         // on the clock that all processes share
}

type historyResult string

const (
	historyDone     historyResult = "done"
	historyConflict historyResult = "conflict" // AppendAt met another end
	historyAbsent   historyResult = "absent"   // Get of an offset that is not there
	historyUnknown  historyResult = "unknown"  // the process died within it
)

// history gathers the events of all processes.
type history struct {
	mu      sync.Mutex
	process int
	ops     []porcupine.Operation
}

// historyProcess is a process whose events are being read.
type historyProcess struct {
	cmd     *exec.Cmd
	ended   chan struct{}        // closed when its output ends
	done    chan struct{}        // one for each operation that has ended
	started map[int]historyEvent // those that have not
}

// start runs role in another process.
func (h *history) start(t *testing.T, role, path string) *historyProcess {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "JLQ_HISTORY="+role+":"+path)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	p := &historyProcess{cmd: cmd, ended: make(chan struct{}), done: make(chan struct{}, 1<<16), started: map[int]historyEvent{}}
	h.mu.Lock()
	h.process++
	process := h.process
	h.mu.Unlock()
	go func() {
		defer close(p.ended)
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			var e historyEvent
			if json.Unmarshal(lines.Bytes(), &e) == nil { // the last line may be cut
				h.take(process, p, e)
			}
		}
	}()
	return p
}

func (h *history) take(process int, p *historyProcess, e historyEvent) {
	if e.Outcome == "" {
		p.started[e.ID] = e
		return
	}
	begin := p.started[e.ID]
	delete(p.started, e.ID)
	if e.Kind != "open" {
		h.add(process, begin.Time, e, e.Time)
	}
	p.done <- struct{}{}
}

func (h *history) add(process int, call int64, e historyEvent, end int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: process, Input: e, Call: call, Output: e, Return: end})
}

// kill ends a process by SIGKILL, and returns the operations that it had not finished.
func (p *historyProcess) kill(t *testing.T) []historyEvent {
	require.NoError(t, p.cmd.Process.Kill())
	<-p.ended
	_ = p.cmd.Wait()
	var pending []historyEvent
	for _, e := range p.started {
		e.Outcome = historyUnknown
		pending = append(pending, e)
	}
	return pending
}

// waitFor returns when n operations have ended.
func (p *historyProcess) waitFor(t *testing.T, n int) {
	for range n {
		select {
		case <-p.done:
		case <-p.ended:
			t.Fatal("a process of the history ended by itself")
		case <-time.After(time.Minute):
			t.Fatal("a process of the history hangs")
		}
	}
}

// The log is linearizable across processes, while successive writers are killed and others read. Every later read sees
// an acknowledged record, and no record disappears once it was read. An append whose process died has stored a prefix
// of its records, possibly none, by the time that the next writer has opened the log.
func TestHistory(t *testing.T) {
	testplan.Concurrent(t)
	rounds := testplan.Count(2, 2, 15)
	for _, name := range []string{"p", "p.jsonl"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := recordHistory(t, filepath.Join(t.TempDir(), name), rounds)
			require.Equal(t, porcupine.Ok, checkHistory(h.ops), "%d operations", len(h.ops))
			t.Logf("%d operations", len(h.ops))
			requireNoticed(t, h.ops)
		})
	}
}

func recordHistory(t *testing.T, path string, rounds int) *history {
	h := &history{}
	require.NoError(t, mustOpen(t, path, nil).Close())
	var readers []*historyProcess
	for range 2 {
		readers = append(readers, h.start(t, "read", path))
	}
	rng := testplan.Rand(t)
	var pending []historyEvent
	for range rounds {
		w := h.start(t, "write", path)
		w.waitFor(t, 1) // it is open
		h.settle(pending)
		w.waitFor(t, 10+rng.IntN(20))
		time.Sleep(time.Duration(rng.IntN(3000)) * time.Microsecond)
		pending = w.kill(t)
	}
	require.NoError(t, mustOpen(t, path, nil).Close())
	h.settle(pending)
	for !h.hasRead("get") || !h.hasRead("bounds") { // under load, the readers may have only just started
		readers[0].waitFor(t, 1)
	}
	for _, r := range readers {
		r.kill(t) // An unfinished read does not constrain the history.
	}
	h.finalScan(t, path)
	return h
}

func (h *history) hasRead(kind string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return lastOf(h.ops, kind) >= 0
}

// settle ends the unfinished operations of a killed writer. Call it once the next writer has recovered the log, because
// they can take effect until then.
func (h *history) settle(pending []historyEvent) {
	now := historyNow()
	for _, e := range pending {
		if e.Kind != "open" {
			h.add(0, e.Time, e, now)
		}
	}
}

// finalScan reads the whole log.
func (h *history) finalScan(t *testing.T, path string) {
	r, err := OpenReader(path, nil)
	require.NoError(t, err)
	begin := historyNow()
	values := read(t, r, 0)
	h.add(0, begin, historyEvent{Kind: "scan", Values: values, Outcome: historyDone}, historyNow())
	require.NoError(t, r.Close())
	require.NotEmpty(t, values)
}

// requireNoticed falsifies the result of one read of each kind, and checks that the model rejects that history.
func requireNoticed(t *testing.T, ops []porcupine.Operation) {
	for _, kind := range []string{"get", "scan", "bounds"} {
		at := lastOf(ops, kind)
		require.GreaterOrEqual(t, at, 0, "no %s in the history", kind)
		e := ops[at].Output.(historyEvent)
		e.Values = slices.Clone(e.Values)
		switch kind {
		case "bounds":
			e.Next += 1 << 20 // A small increase could be explained by an unfinished append.
		default:
			e.Values[len(e.Values)-1] = historyValue(99)
		}
		bad := slices.Clone(ops)
		bad[at].Input, bad[at].Output = e, e
		require.Equal(t, porcupine.Illegal, checkHistory(bad), "%s: %+v", kind, e)
	}
}

// lastOf returns the index of the last successful operation of a kind that returned a result, or -1.
func lastOf(ops []porcupine.Operation, kind string) int {
	for i, op := range slices.Backward(ops) {
		if e := op.Output.(historyEvent); e.Kind == kind && e.Outcome == historyDone && (kind == "bounds" || len(e.Values) > 0) {
			return i
		}
	}
	return -1
}

func checkHistory(ops []porcupine.Operation) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(historyModel.ToModel(), splitBatches(ops), time.Minute)
}

// splitBatches makes an operation of each record that an append has stored. These batches are not atomic, and a reader
// does see a part of one whose index entries cross a page.
func splitBatches(ops []porcupine.Operation) (split []porcupine.Operation) {
	for _, op := range ops {
		e := op.Output.(historyEvent)
		if !strings.HasPrefix(e.Kind, "append") || e.Outcome != historyDone {
			split = append(split, op)
			continue
		}
		for i, value := range e.Values {
			one := historyEvent{Kind: e.Kind, At: e.At + uint64(i), Values: []string{value}, Outcome: historyDone}
			op.Input, op.Output = one, one
			split = append(split, op)
		}
	}
	return split
}

// historyModel is a list that only grows. Its state is the concatenation of the values, which all have the same length.
var historyModel = porcupine.NondeterministicModel{
	Init: func() []any { return []any{""} },
	Step: func(state, _, output any) []any { return historyStep(state.(string), output.(historyEvent)) },
}

// historyStep returns the states that can follow list after the operation e. It returns none if the result of e
// contradicts list.
func historyStep(list string, e historyEvent) []any {
	next := uint64(len(list) / historyWidth)
	same := []any{list}
	appended := func(n int) any {
		for _, v := range e.Values[:n] {
			list += v
		}
		return list
	}
	ok := false
	switch {
	case e.Outcome == historyUnknown:
		return historyUnknownStep(list, next, e)
	case e.Kind == "append" || e.Kind == "append at" && e.Outcome == historyDone:
		if e.At == next {
			return []any{appended(len(e.Values))}
		}
	case e.Kind == "append at": // a conflict
		ok = e.At != next && e.Next == next
	case e.Outcome == historyAbsent:
		ok = e.At >= next
	case e.Kind == "get":
		ok = e.At < next && list[e.At*historyWidth:][:historyWidth] == e.Values[0]
	case e.Kind == "bounds":
		ok = e.Next == next
	case e.Kind == "scan":
		ok = e.At <= next && slices.Equal(historySplit(list[e.At*historyWidth:]), e.Values)
	}
	if ok {
		return same
	}
	return nil
}

// historyUnknownStep returns the states after an append with an unknown outcome, which may have stored any prefix of
// its values.
func historyUnknownStep(list string, next uint64, e historyEvent) []any {
	states := []any{list}
	if e.Kind == "append at" && e.At != next {
		return states
	}
	for _, v := range e.Values {
		list += v
		states = append(states, list)
	}
	return states
}

func historySplit(list string) []string {
	var values []string
	for ; list != ""; list = list[historyWidth:] {
		values = append(values, list[:historyWidth])
	}
	return values
}

// The model accepts legal histories and rejects illegal ones, so a pass of TestHistory is meaningful.
func TestHistoryModel(t *testing.T) {
	a, b, c := historyValue(1), historyValue(2), historyValue(3)
	type op struct {
		call, end int64
		e         historyEvent
	}
	done := func(kind string, at uint64, values ...string) historyEvent {
		return historyEvent{Kind: kind, At: at, Values: values, Outcome: historyDone}
	}
	died := func(values ...string) historyEvent {
		return historyEvent{Kind: "append", Values: values, Outcome: historyUnknown}
	}
	absent := func(at uint64) historyEvent { return historyEvent{Kind: "get", At: at, Outcome: historyAbsent} }
	for name, test := range map[string]struct {
		want porcupine.CheckResult
		ops  []op
	}{
		"in order":                     {porcupine.Ok, []op{{1, 2, done("append", 0, a)}, {3, 4, done("append", 1, b)}, {5, 6, done("scan", 0, a, b)}}},
		"read before it is told":       {porcupine.Ok, []op{{1, 9, done("append", 0, a)}, {2, 3, done("get", 0, a)}}},
		"read in part meanwhile":       {porcupine.Ok, []op{{1, 9, done("append", 0, a, b)}, {2, 3, done("scan", 0, a)}}},
		"read in part afterward":       {porcupine.Illegal, []op{{1, 2, done("append", 0, a, b)}, {3, 4, done("scan", 0, a)}}},
		"acknowledged and not seen":    {porcupine.Illegal, []op{{1, 2, done("append", 0, a)}, {3, 4, absent(0)}}},
		"seen and gone":                {porcupine.Illegal, []op{{1, 9, done("append", 0, a)}, {2, 3, done("get", 0, a)}, {4, 5, absent(0)}}},
		"lost":                         {porcupine.Illegal, []op{{1, 2, done("append", 0, a)}, {3, 4, done("append", 1, b)}, {5, 6, done("scan", 0, b)}}},
		"invented":                     {porcupine.Illegal, []op{{1, 2, done("append", 0, a)}, {3, 4, done("scan", 0, a, b)}}},
		"in another order":             {porcupine.Illegal, []op{{1, 2, done("append", 0, a, b)}, {3, 4, done("scan", 0, b, a)}}},
		"one offset given twice":       {porcupine.Illegal, []op{{1, 2, done("append", 0, a)}, {3, 4, done("append", 0, b)}}},
		"died and stored":              {porcupine.Ok, []op{{1, 9, died(a, b)}, {10, 11, done("scan", 0, a, b)}}},
		"died and stored in part":      {porcupine.Ok, []op{{1, 9, died(a, b)}, {10, 11, done("scan", 0, a)}}},
		"died and not stored":          {porcupine.Ok, []op{{1, 9, died(a)}, {10, 11, done("scan", 0)}}},
		"died and stored with a gap":   {porcupine.Illegal, []op{{1, 9, died(a, b, c)}, {10, 11, done("scan", 0, a, c)}}},
		"died and stored much later":   {porcupine.Illegal, []op{{1, 9, died(a)}, {10, 11, done("scan", 0)}, {12, 13, done("scan", 0, a)}}},
		"died, seen, and gone":         {porcupine.Illegal, []op{{1, 9, died(a)}, {2, 3, done("get", 0, a)}, {10, 11, absent(0)}}},
		"a conflict that is none":      {porcupine.Illegal, []op{{1, 2, historyEvent{Kind: "append at", At: 0, Next: 0, Outcome: historyConflict, Values: []string{a}}}}},
		"a conditional append, unmet":  {porcupine.Ok, []op{{1, 2, done("append", 0, a)}, {3, 4, historyEvent{Kind: "append at", At: 0, Next: 1, Outcome: historyConflict, Values: []string{b}}}}},
		"a conditional append, forced": {porcupine.Illegal, []op{{1, 2, done("append", 0, a)}, {3, 4, done("append at", 0, b)}}},
	} {
		t.Run(name, func(t *testing.T) {
			var ops []porcupine.Operation
			for i, o := range test.ops {
				ops = append(ops, porcupine.Operation{ClientId: i, Input: o.e, Call: o.call, Output: o.e, Return: o.end})
			}
			require.Equal(t, test.want, checkHistory(ops))
		})
	}
}

// The other processes of a history: each prints an event before and after
// every operation, with the time of a clock that all processes share.

func init() {
	if role := os.Getenv("JLQ_HISTORY"); role != "" {
		playHistory(role)
	}
}

func playHistory(role string) {
	role, path, _ := strings.Cut(role, ":")
	var err error
	if role == "write" {
		err = (&historyLog{}).write(path)
	} else {
		err = (&historyLog{}).read(path)
	}
	fmt.Fprintln(os.Stderr, role, err)
	os.Exit(1)
}

// historyWidth is the length of every record.
const historyWidth = 8

func historyValue(n int) string { return fmt.Sprint(10_000_000 + n) }

func historyNow() int64 {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		panic(err)
	}
	return now.Nano()
}

// historyLog prints events.
type historyLog struct {
	mu sync.Mutex
	id int
}

// begin prints the start of an operation, and returns a function that prints its result.
func (l *historyLog) begin(e historyEvent) func(historyEvent) {
	l.mu.Lock()
	l.id++
	e.ID = l.id
	l.mu.Unlock()
	e.Time = historyNow()
	l.print(e)
	return func(result historyEvent) {
		result.Time = historyNow()
		result.ID, result.Kind = e.ID, e.Kind
		l.print(result)
	}
}

// print writes a line with one system call, so that a kill is unlikely to leave a partial line.
func (l *historyLog) print(e historyEvent) {
	line, err := json.Marshal(e)
	if err == nil {
		_, err = os.Stdout.Write(append(line, '\n'))
	}
	if err != nil {
		panic(err)
	}
}

// write appends from several goroutines until it is killed.
func (l *historyLog) write(path string) error {
	end := l.begin(historyEvent{Kind: "open"})
	p, err := Open(path, nil)
	if err != nil {
		return err
	}
	end(historyEvent{Outcome: historyDone})
	failed := make(chan error)
	for g := range 3 {
		go func() { failed <- l.appendOn(p, g) }()
	}
	return <-failed
}

func (l *historyLog) appendOn(p *Partition, goroutine int) error {
	_, next := p.Bounds() // differs between rounds, so values do not repeat
	rng := rand.New(rand.NewPCG(next, uint64(goroutine)))
	for {
		values := make([]string, 1+rng.IntN(3))
		data := make([][]byte, len(values))
		for i := range values {
			values[i] = historyValue(rng.IntN(90_000_000))
			data[i] = []byte(values[i])
		}
		do := l.append
		if goroutine == 0 {
			do = l.appendAt
		}
		if err := do(p, values, data); err != nil {
			return err
		}
		time.Sleep(time.Duration(rng.IntN(1000)) * time.Microsecond)
	}
}

func (l *historyLog) append(p *Partition, values []string, data [][]byte) error {
	end := l.begin(historyEvent{Kind: "append", Values: values})
	first, err := p.AppendBatch(data)
	if err == nil {
		end(historyEvent{At: first, Values: values, Outcome: historyDone})
	}
	return err
}

func (l *historyLog) appendAt(p *Partition, values []string, data [][]byte) error {
	_, expect := p.Bounds()
	end := l.begin(historyEvent{Kind: "append at", At: expect, Values: values})
	err := p.AppendAt(expect, data...)
	if conflict, ok := errors.AsType[*ConflictError](err); ok {
		end(historyEvent{At: expect, Values: values, Outcome: historyConflict, Next: conflict.Next})
		return nil
	}
	if err == nil {
		end(historyEvent{At: expect, Values: values, Outcome: historyDone})
	}
	return err
}

// read reads in all ways until it is killed.
func (l *historyLog) read(path string) error {
	p, err := OpenReader(path, nil)
	if err != nil {
		return err
	}
	next, rng := uint64(0), rand.New(rand.NewPCG(1, 0))
	for {
		switch rng.IntN(3) {
		case 0:
			end := l.begin(historyEvent{Kind: "bounds"})
			_, next = p.Bounds()
			end(historyEvent{Next: next, Outcome: historyDone})
		case 1:
			err = l.get(p, rng.Uint64N(next+3))
		default:
			err = l.scan(p, next-min(next, rng.Uint64N(20)))
		}
		if err != nil {
			return err
		}
		time.Sleep(time.Duration(1+rng.IntN(4)) * time.Millisecond)
	}
}

func (l *historyLog) get(p *Partition, at uint64) error {
	end := l.begin(historyEvent{Kind: "get", At: at})
	data, err := p.Get(at)
	if _, absent := errors.AsType[*RangeError](err); absent {
		end(historyEvent{At: at, Outcome: historyAbsent})
		return nil
	}
	if err == nil {
		end(historyEvent{At: at, Values: []string{string(data)}, Outcome: historyDone})
	}
	return err
}

func (l *historyLog) scan(p *Partition, from uint64) error {
	end := l.begin(historyEvent{Kind: "scan", At: from})
	var values []string
	for rec, err := range p.Records(from) {
		if err != nil {
			return err
		}
		values = append(values, string(rec.Data))
	}
	end(historyEvent{At: from, Values: values, Outcome: historyDone})
	return nil
}

//go:build unix

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/query"
)

type positionHolder struct {
	name   string
	except string // the modes to which it does not apply
	limits holderLimits
	start  func(*positionCell) // starts the part that keeps running, if there is one
	poll   func(*positionCell) // asks for new records, if they do not come by themselves
}

// holderLimits has the documented effect of the events that a holder cannot follow, by a prefix of their names.
type holderLimits map[string]eventEffect

var mirrorLimits = holderLimits{"rotate": harmful, "repair-record": harmful}

var positionHolders = []positionHolder{
	{name: "cat-cursor", except: "running suspended", poll: runsOnce("cat --cursor-file DIR/cursor LOG")},
	{name: "tail-cursor", start: keepsRunning("tail -f --cursor-file DIR/cursor LOG")},
	{name: "tail", except: "stopped", start: keepsRunning("tail -f LOG")},
	{name: "go-cursor", start: (*positionCell).followInGo},
	{name: "consume", start: keepsRunning("consume -f -g g --commit-every 50ms LOG")},
	{name: "fetch", start: (*positionCell).serve, poll: (*positionCell).fetch},
	{name: "dead-letters", except: "running suspended", poll: (*positionCell).deadLetters},
	{name: "mirror", except: "running suspended", limits: mirrorLimits, poll: func(c *positionCell) {
		runsOnce("mirror LOG DIR/mirror")(c)
		c.readMirror()
	}},
	{name: "mirror-f", limits: mirrorLimits, start: keepsRunning("mirror -f LOG DIR/mirror"), poll: (*positionCell).readMirror},
	{name: "page", limits: holderLimits{"rotate": harmful}, start: (*positionCell).serve, poll: (*positionCell).nextPage},
	{name: "live-tail", except: "stopped", start: (*positionCell).serve, poll: (*positionCell).readEvents},
	{name: "last-event-id", limits: holderLimits{"rotate": lossy}, start: (*positionCell).serve, poll: func(c *positionCell) {
		c.readEvents()
		c.disconnect()
	}},
	{name: "alert", start: (*positionCell).serveAlert, poll: (*positionCell).readAlert},
}

// holderState is what a holder has done, and what it keeps between polls.
type holderState struct {
	output, report sharedText
	ended          atomic.Bool // it has exited or failed
	saved          string      // the position that a client stores

	process *os.Process   // nil if the holder runs in the test
	halt    func()        // stops it and waits for that
	wake    chan struct{} // ends the suspension of a holder without a process

	url, token string
	stream     io.Closer
	events     *bufio.Scanner
}

// sharedText is a buffer that is read while a holder writes to it.
type sharedText struct {
	mu   sync.Mutex
	text string
}

func (s *sharedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += string(p)
	return len(p), nil
}

func (s *sharedText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}

func (s *sharedText) set(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = text
}

var (
	positionRecordID = regexp.MustCompile(fmt.Sprintf(`\`+positionRecord, `(\w+)`))
	// routineReport matches the lines that only report progress. They raise no alarm, and excuse no gap.
	routineReport = regexp.MustCompile(`(?m)^.*(jlq: serving|records? copied|not copied yet|dead.letter|file_rotated|` +
		`reading the new ones|reopening it|following the new file|finished the old file|waiting for it to reappear).*\n`)
)

func recordIDs(text string) (ids []string) {
	for _, match := range positionRecordID.FindAllStringSubmatch(text, -1) {
		ids = append(ids, match[1])
	}
	return ids
}

func (c *positionCell) delivered() []string { return recordIDs(c.output.String()) }

// alarms returns the holder's errors and warnings. It omits the directory, whose name has that of the event.
func (c *positionCell) alarms() string {
	return routineReport.ReplaceAllString(strings.ReplaceAll(c.report.String(), c.dir, "DIR"), "")
}

// fail records that the holder cannot continue.
func (c *positionCell) fail(cause ...any) {
	fmt.Fprintln(&c.report, cause...)
	c.ended.Store(true)
}

func (c *positionCell) start() {
	c.ended.Store(false)
	if c.holder.start != nil {
		c.holder.start(c)
	}
}

func (c *positionCell) stop() {
	c.disconnect()
	if halt := c.halt; halt != nil {
		c.halt = nil
		halt()
	}
}

func (c *positionCell) whileSuspended(event func(*positionCell)) {
	if c.process == nil {
		event(c)
		close(c.wake)
		return
	}
	defer func() { require.NoError(c.t, c.process.Signal(syscall.SIGCONT)) }()
	c.betweenCommits(func() { // otherwise trim and repair would wait for the suspended process
		require.NoError(c.t, c.process.Signal(syscall.SIGSTOP))
		_, err := syscall.Wait4(c.process.Pid, nil, syscall.WUNTRACED, nil)
		require.NoError(c.t, err)
	})
	event(c)
}

// betweenCommits calls f while no group can change the offsets in the log's directory.
func (c *positionCell) betweenCommits(f func()) {
	lock, err := os.Open(filepath.Join(c.log, filename.Offsets+filename.LockExt))
	if c.shape != "file" && !errors.Is(err, fs.ErrNotExist) {
		require.NoError(c.t, err)
		defer func() { require.NoError(c.t, lock.Close()) }()
		require.NoError(c.t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	}
	f()
}

func (c *positionCell) args(command string) []string {
	args, paths := strings.Fields(command), strings.NewReplacer("LOG", c.log, "DIR", c.dir, "ROOT", filepath.Dir(c.log))
	for i := range args {
		args[i] = paths.Replace(args[i])
	}
	return args
}

// jlq runs a command that must succeed, and returns its output.
func (c *positionCell) jlq(command string) string {
	var stdout, stderr sharedText
	require.Zero(c.t, run(c.args(command), nil, &stdout, &stderr), "%s: %s%s", command, &stdout, &stderr)
	return stdout.String()
}

// repair repairs the log. A running holder may commit meanwhile, and repair then asks to be run again.
func (c *positionCell) repair() {
	for {
		var output sharedText
		code := run(c.args("repair --execute LOG"), nil, &output, &output)
		if !strings.Contains(output.String(), "has moved during the repair") {
			require.Zero(c.t, code, "repair: %s", &output)
			return
		}
	}
}

func runsOnce(command string) func(*positionCell) {
	return func(c *positionCell) {
		if code := run(c.args(command), nil, &c.output, &c.report); code != exitOK {
			c.fail("exit status", code)
		}
	}
}

func keepsRunning(command string) func(*positionCell) {
	return func(c *positionCell) { c.spawn(command, &c.output, &c.report) }
}

func (c *positionCell) spawn(command string, stdout, stderr io.Writer) {
	cmd := exec.CommandContext(c.ctx, "jlq", c.args(command)...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // idle threads of so many processes are costly
	cmd.Stdout, cmd.Stderr = stdout, stderr
	require.NoError(c.t, cmd.Start())
	var running sync.WaitGroup
	running.Go(func() {
		if err := cmd.Wait(); err != nil && cmd.ProcessState.ExitCode() != 128+int(syscall.SIGTERM) {
			c.fail(err)
		}
		c.ended.Store(true)
	})
	c.process = cmd.Process
	c.halt = func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); !errors.Is(err, os.ErrProcessDone) {
			require.NoError(c.t, err)
		}
		running.Wait()
	}
}

// followInGo stores the cursor of each record as text. To be suspended, it blocks in its callback.
func (c *positionCell) followInGo() {
	cursor, err := query.ParseCursor(c.saved)
	require.NoError(c.t, err)
	source, err := query.Open(c.log, nil)
	require.NoError(c.t, err)
	q := &query.Query{Cursor: &cursor, Follow: true, Notify: func(e query.Event) {
		if e.Kind != query.Scanned && e.Kind != query.Following {
			fmt.Fprintln(&c.report, e.Err)
		}
	}}
	ctx, cancel := context.WithCancel(c.ctx)
	c.wake = make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		_, err := source.Run(ctx, q, func(rec *query.Record) error {
			after, err := rec.Cursor()
			c.saved = after.String()
			fmt.Fprintf(&c.output, "%s\n", rec.Data)
			if c.mode == "suspended" && len(c.delivered()) == savedOffset {
				select {
				case <-c.wake:
				case <-ctx.Done():
				}
			}
			return err
		})
		if !errors.Is(err, context.Canceled) {
			c.fail(err)
		}
	})
	c.halt = func() {
		cancel()
		running.Wait()
		require.NoError(c.t, source.Close())
	}
}

// deadLetters fails on every record, and delivers the new dead letters. After the event, a redrive
// must return the records that failed, not those that have their offsets now.
func (c *positionCell) deadLetters() {
	if c.ended.Load() {
		return
	}
	run(c.args("consume -g g --jq error LOG"), nil, io.Discard, &c.report) // fails with or without an alarm
	letters := strings.ReplaceAll(c.jlq("dead list --json LOG"), c.log, "LOG")
	for letter := range strings.Lines(letters) {
		if !strings.Contains(c.output.String(), letter) {
			fmt.Fprint(&c.output, letter)
		}
	}
	if len(c.written) > savedOffset && c.hasLast() {
		c.jlq("dead redrive -g g --all LOG")
		require.ElementsMatch(c.t, recordIDs(letters), recordIDs(c.jlq("consume -g g LOG")))
	}
}

func (c *positionCell) readMirror() {
	data, err := os.ReadFile(segmentFile(c.partitionOf(filepath.Join(c.dir, "mirror")), 0, ".jsonl"))
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(c.t, err)
	}
	c.output.set(string(data))
}

// serve starts a server. A client cannot see its log, so that counts as no alarm.
func (c *positionCell) serve() { c.serveWith("--write", io.Discard) }

func (c *positionCell) serveWith(flags string, log io.Writer) {
	r, w, err := os.Pipe()
	require.NoError(c.t, err)
	c.spawn("serve --listen 127.0.0.1:0 ROOT "+flags, w, log)
	require.NoError(c.t, w.Close())
	link, err := bufio.NewReader(r).ReadString('\n')
	require.NoError(c.t, errors.Join(err, r.Close()), c.alarms())
	c.url, c.token, _ = strings.Cut(strings.TrimSpace(link), "#token=")
}

// request returns the body of a response, or nil if the holder has failed.
func (c *positionCell) request(method, route, body, lastEventID string) io.ReadCloser {
	if c.ended.Load() {
		return nil
	}
	route = strings.Replace(route, "LOG", "logs/"+filepath.Base(c.log), 1)
	req, err := http.NewRequestWithContext(c.ctx, method, c.url+"v1/"+route, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header.Set("Authorization", "Bearer "+c.token)
	if lastEventID != "" {
		req.Header.Set("Last-Event-ID", lastEventID)
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err, "delivered: %v\nalarms: %s", c.delivered(), c.alarms())
	if resp.StatusCode == http.StatusOK {
		return resp.Body
	}
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, errors.Join(err, resp.Body.Close()))
	c.fail(resp.Status, string(text))
	return nil
}

// holderReply has the fields of all responses that the holders use.
type holderReply struct {
	Notices     []json.RawMessage
	Records     []struct{ Data string }
	EndPosition string `json:"end_position"`
	Messages    []struct{ Record, Receipt json.RawMessage }
	Alerts      []struct{ Matches int }
}

func (c *positionCell) call(method, route, body string) (reply holderReply) {
	if r := c.request(method, route, body, ""); r != nil {
		require.NoError(c.t, errors.Join(json.NewDecoder(r).Decode(&reply), r.Close()))
	}
	for _, notice := range reply.Notices {
		fmt.Fprintf(&c.report, "%s\n", notice)
	}
	return reply
}

func (c *positionCell) fetch() {
	var receipts []string
	for _, m := range c.call(http.MethodPost, "LOG/groups/g/fetch?limit=100&wait=1s", "").Messages {
		fmt.Fprintf(&c.output, "%s\n", m.Record)
		receipts = append(receipts, string(m.Receipt))
	}
	if receipts != nil {
		c.call(http.MethodPost, "LOG/groups/g/ack", `{"receipts":[`+strings.Join(receipts, ",")+`]}`)
	}
}

func (c *positionCell) nextPage() {
	route := "LOG/page"
	if c.saved != "" {
		route += "?cursor=" + url.QueryEscape(c.saved)
	}
	page := c.call(http.MethodGet, route, "")
	for _, rec := range page.Records {
		fmt.Fprintln(&c.output, rec.Data)
	}
	c.saved = page.EndPosition
}

// readEvents reads a live tail up to the last record. It connects first if necessary.
func (c *positionCell) readEvents() {
	if c.stream == nil {
		body := c.request(http.MethodGet, "LOG/records?follow=true&positions=true&offset=start:", "", c.saved)
		if body == nil {
			return
		}
		c.stream, c.events = body, bufio.NewScanner(body)
	}
	event := ""
	for c.events.Scan() {
		switch field, value, _ := strings.Cut(c.events.Text(), ": "); {
		case field == "id":
			c.saved = value
		case field == "event":
			event = value
		case field == "data" && event == "error" && c.event.name == "copy" && strings.Contains(value, "reconnect with the last ID"):
			// The server's periodic measurement has found the copy before the tail did. The next poll follows its advice.
			c.disconnect()
			return
		case field == "data" && (event == "warning" || event == "error"):
			fmt.Fprintln(&c.report, value)
		case field == "data":
			fmt.Fprintln(&c.output, value)
		case c.hasLast():
			return
		default:
			event = ""
		}
	}
	require.NoError(c.t, c.events.Err(), "delivered: %v\nalarms: %s", c.delivered(), c.alarms())
	c.ended.Store(true)
}

func (c *positionCell) disconnect() {
	if c.stream != nil {
		require.NoError(c.t, c.stream.Close())
		c.stream = nil
	}
}

func (c *positionCell) serveAlert() {
	rules := fmt.Sprintf(`{"rules":[{"name":"all","log":%q,"max_matches":1000,"window":"1h"}]}`, filepath.Base(c.log))
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, "alerts.json"), []byte(rules), 0o600))
	c.serveWith("--alerts DIR/alerts.json --measure-every 200ms", &c.report)
}

// readAlert delivers as many of the written records as the rule has counted, because an alert does not
// name them. A rule that skips some therefore never reaches the last, and one that counts too many repeats the first.
func (c *positionCell) readAlert() {
	for _, alert := range c.call(http.MethodGet, "alerts", "").Alerts {
		for n := len(c.delivered()); n < backupRecords+alert.Matches; n++ { // a new rule starts at the end
			fmt.Fprintf(&c.output, positionRecord, c.written[n%len(c.written)])
		}
	}
}

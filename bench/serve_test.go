package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// webServer is a server in another process.
type webServer struct {
	b          testing.TB
	url, token string
	pid        int
}

// startWeb starts a program that prints its URL, and kills it when the test ends.
func startWeb(b testing.TB, cmd *exec.Cmd) webServer {
	out, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		require.NoError(b, cmd.Process.Kill())
		require.Error(b, cmd.Wait())
	})
	link, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(b, err)
	url, token, _ := strings.Cut(strings.TrimSpace(link), "#token=")
	return webServer{b, url, token, cmd.Process.Pid}
}

func startServe(b testing.TB, jlq, dir string) webServer {
	return startWeb(b, exec.Command(jlq, "serve", "--write", "--listen", "127.0.0.1:0", "--client-timeout", "1h", dir))
}

func childFileServer(dir string, _ int) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("http://%s/\n", listener.Addr())
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(dir)))
	mux.HandleFunc("/copy", func(w http.ResponseWriter, _ *http.Request) {
		f, err := os.Open(RecordsPath(dir))
		if err == nil {
			defer f.Close()
			// The wrappers hide the methods that lead to sendfile.
			_, err = io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{f}, make([]byte, 256<<10))
		}
		if err != nil {
			panic(err)
		}
	})
	return http.Serve(listener, mux)
}

func (s webServer) open(method, path string, body []byte) io.ReadCloser {
	req, err := http.NewRequest(method, s.url+path, bytes.NewReader(body))
	must(s.b, err)
	req.Header.Set("Authorization", "Bearer "+s.token)
	resp, err := http.DefaultClient.Do(req)
	must(s.b, err)
	must(s.b, mustBe(resp.StatusCode, http.StatusOK))
	return resp.Body
}

// lines makes a request and counts the lines of the response, as wc -l would.
func (s webServer) lines(method, path string, body, buf []byte) (lines int) {
	r := s.open(method, path, body)
	defer r.Close()
	for {
		n, err := r.Read(buf)
		lines += bytes.Count(buf[:n], []byte{'\n'})
		if err == io.EOF {
			return lines
		}
		must(s.b, err)
	}
}

// post appends the set to a log in batches, each after the response to the previous one.
func (s webServer) post(log string, set *Set, size int) {
	buf := make([]byte, 1024)
	for from := 0; from < set.Len(); from += size {
		s.lines(http.MethodPost, "v1/logs/"+log+"/records", set.Lines(from, min(from+size, set.Len())), buf)
	}
}

// peakMiB returns the most resident memory that the server has had, or 0 if that is unknown.
func (s webServer) peakMiB() float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	if err != nil {
		return 0
	}
	kib, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	require.NoError(s.b, err)
	return kib / 1024
}

// startTails opens live tails of a log. Every fifth client stalls, and the others keep reading.
// stop waits until each of those has read n records, and then closes all tails.
func (s webServer) startTails(log string, tails, n int) (stop func()) {
	var behind, readers sync.WaitGroup
	var bodies []io.Closer
	for i := range tails {
		events := s.open(http.MethodGet, "v1/logs/"+log+"/records?follow=true", nil)
		bodies = append(bodies, events)
		if i%5 == 4 {
			continue
		}
		behind.Add(1)
		readers.Go(func() {
			buf := make([]byte, 32<<10)
			for lines := 0; lines < 3*n; { // An event has three lines.
				size, err := events.Read(buf)
				if err != nil {
					s.b.Errorf("a tail ended after %d lines with %v", lines, err)
					break
				}
				lines += bytes.Count(buf[:size], []byte{'\n'})
			}
			behind.Done()
			_, _ = io.Copy(io.Discard, events) // It fails when stop closes the tail.
		})
	}
	return func() {
		behind.Wait()
		for _, body := range bodies {
			require.NoError(s.b, body.Close())
		}
		readers.Wait()
	}
}

// BenchmarkServe measures jlq serve on loopback, from a client in another process.
func BenchmarkServe(b *testing.B) {
	jlq, buf := newFixtures(b).jlq(b), make([]byte, 256<<10)

	b.Run("stream", func(b *testing.B) {
		set, dir := JSON(ManyRecords), b.TempDir()
		require.NoError(b, linkFiles(newFixtures(b).log(b, set), dir))
		run := func(b *testing.B, s webServer, path string) {
			var m Meter
			for b.Loop() {
				m.Measure(set.Len(), func() { must(b, mustBe(s.lines(http.MethodGet, path, nil, buf), set.Len())) })
			}
			m.Rate(set.Size())
			m.Report(b)
		}
		b.Run("FileServer", func(b *testing.B) {
			run(b, startWeb(b, child(b, "file-server", 0, dir)), filepath.Base(RecordsPath(dir)))
		})
		b.Run("copy", func(b *testing.B) { run(b, startWeb(b, child(b, "file-server", 0, dir)), "copy") })
		b.Run("jlq", func(b *testing.B) { run(b, startServe(b, jlq, dir), "v1/logs/"+filepath.Base(dir)+"/records") })
	})

	b.Run("append", func(b *testing.B) {
		set := JSON(ManyRecords)
		input := newFixtures(b).log(b, set)
		run := func(b *testing.B, dir string, store func(log string)) {
			var m Meter
			for i := 0; b.Loop(); i++ {
				log := "log" + strconv.Itoa(i)
				m.Measure(set.Len(), func() { store(log) })
				info, err := os.Stat(RecordsPath(filepath.Join(dir, log)))
				require.NoError(b, err)
				require.Equal(b, set.Size(), info.Size())
			}
			m.Report(b)
		}
		b.Run("command", func(b *testing.B) {
			dir := b.TempDir()
			run(b, dir, func(log string) {
				must(b, exec.Command(jlq, "append", filepath.Join(dir, log), RecordsPath(input)).Run())
			})
		})
		for _, size := range []int{1000, 4000} {
			b.Run(fmt.Sprintf("post-%d", size), func(b *testing.B) {
				dir := b.TempDir()
				s := startServe(b, jlq, dir)
				run(b, dir, func(log string) { s.post(log, set, size) })
			})
		}
	})

	for _, n := range []int{100_000, 10_000_000} {
		b.Run(fmt.Sprintf("page/n=%d", n), func(b *testing.B) {
			const pages = 1000
			dir := b.TempDir()
			require.NoError(b, shortLog(filepath.Join(dir, "log"), n))
			s, offsets := startServe(b, jlq, dir), Shuffled(n-100, pages)
			var m Meter
			for b.Loop() {
				m.Measure(pages, func() {
					for _, offset := range offsets {
						s.lines(http.MethodGet, fmt.Sprintf("v1/logs/log/page?limit=100&cursor=0:%d", offset), nil, buf)
					}
				})
			}
			m.Report(b)
		})
	}

	for _, tails := range []int{0, 500} {
		b.Run(fmt.Sprintf("tails/n=%d", tails), func(b *testing.B) {
			// The start of the tails slows the first requests, so a short run would measure little else.
			const requests, batch = 400, 1000
			const awaited = 20_000 // more records than the socket of a stalled client holds
			set := JSON(requests * batch)
			var m Meter
			for b.Loop() {
				s := startServe(b, jlq, b.TempDir())
				s.post("log", set.First(1), 1)
				stop := s.startTails("log", tails, awaited)
				m.Measure(set.Len(), func() { s.post("log", set, batch) })
				stop()
				m.add("MiB", s.peakMiB())
			}
			m.Report(b)
		})
	}
}

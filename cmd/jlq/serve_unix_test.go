//go:build unix

package main

import (
	"bufio"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// served is a jlq serve process.
type served struct {
	*exec.Cmd
	client     *http.Client
	url, token string
}

func startServe(t *testing.T, args ...string) *served {
	s := &served{Cmd: exec.Command("jlq", append([]string{"serve", "--write", "--listen", "127.0.0.1:0"}, args...)...), client: http.DefaultClient}
	out, err := s.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, s.Start())
	t.Cleanup(func() {
		if s.ProcessState == nil {
			require.NoError(t, s.Process.Kill())
			require.Error(t, s.Wait())
		}
	})
	link, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	s.url, s.token, _ = strings.Cut(strings.TrimSpace(link), "#token=")
	return s
}

func (s *served) request(method, path string, body io.Reader, headers ...string) (*http.Response, error) {
	req, err := http.NewRequest(method, s.url+"v1/logs/"+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+s.token)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return s.client.Do(req)
}

// post returns an error unless the status is 200.
func (s *served) post(path, body string, reply any) error {
	resp, err := s.request(http.MethodPost, path, strings.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s %v", resp.Status, text, err)
	}
	return json.Unmarshal(text, reply)
}

func TestServeKilledUnderLoad(t *testing.T) {
	testplan.Concurrent(t)
	t.Parallel()
	const clients, batch = 8, 5
	dir, rng := t.TempDir(), testplan.Rand(t)
	acknowledged := map[uint64]string{} // the first record of each batch
	consumed := map[uint64]bool{}
	for round := range testplan.Count(2, 5, 5) {
		s, left := startServe(t, dir), 20+rng.IntN(100)
		require.NoError(t, s.post("log/records", "0", &struct{}{}))
		var mu sync.Mutex
		var running sync.WaitGroup
		for client := range clients {
			running.Go(func() {
				for n := 0; ; n++ {
					record := fmt.Sprintf("[%d,%d,%d]", round, client, n)
					var reply struct{ First uint64 }
					err := s.post("log/records", strings.Repeat(record+"\n", batch), &reply)
					mu.Lock()
					if err == nil {
						acknowledged[reply.First] = record
						left--
					} else if left > 0 {
						t.Error(err)
					}
					if left == 0 || left > 0 && err != nil {
						left = -1
						if err := s.Process.Kill(); err != nil {
							t.Error(err)
						}
					}
					mu.Unlock()
					if err != nil {
						return
					}
				}
			})
		}
		for {
			var fetched struct {
				Messages []struct {
					Receipt string
					Offset  uint64
				}
			}
			if s.post("log/groups/g/fetch?limit=1&lease=1h", "", &fetched) != nil {
				break
			}
			for _, m := range fetched.Messages {
				require.False(t, consumed[m.Offset], "offset %d was acked before", m.Offset)
				consumed[m.Offset] = s.post("log/groups/g/ack", `{"receipts":["`+m.Receipt+`"]}`, &struct{}{}) == nil
			}
		}
		running.Wait()
		require.Error(t, s.Wait())
	}

	p, err := partition.Open(filepath.Join(dir, "log"), nil)
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(acknowledged), 40)
	for first, want := range acknowledged {
		for offset := first; offset < first+batch; offset++ {
			got, err := p.Get(offset)
			require.NoError(t, err)
			require.Equal(t, want, string(got))
		}
	}
	require.NoError(t, p.Close())
}

func TestServeOverTLSAndDrain(t *testing.T) {
	t.Parallel()
	donor := httptest.NewTLSServer(nil) // for its certificate, and a client that trusts it
	defer donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.jsonl")
	require.NoError(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}), 0o600))
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	s := startServe(t, "--tls-cert", certFile, "--tls-key", keyFile, "--client-timeout", "10m", dir)
	s.client = donor.Client()
	s.client.Transport.(*http.Transport).ExpectContinueTimeout = time.Hour
	require.True(t, strings.HasPrefix(s.url, "https://"))
	require.NoError(t, s.post("log/records", "1", &struct{}{}))
	resp, err := s.request(http.MethodGet, "key.jsonl/records", nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusNotFound, resp.StatusCode)
	require.NoError(t, resp.Body.Close())

	tail, err := s.request(http.MethodGet, "log/records?follow=true", nil)
	require.NoError(t, err)
	defer tail.Body.Close()
	// With Expect, the client takes the first bytes only after the handler has asked for them.
	body, upload := io.Pipe()
	status := make(chan string)
	go func() {
		resp, err := s.request(http.MethodPost, "log/records", body, "Expect", "100-continue")
		if err != nil {
			status <- err.Error()
			return
		}
		defer resp.Body.Close()
		status <- resp.Status
	}()
	for _, text := range []string{"2\n", "3\n"} { // the client reads one byte early, to see whether there is a body
		_, err = io.WriteString(upload, text)
		require.NoError(t, err)
	}
	require.NoError(t, s.Process.Signal(syscall.SIGTERM))
	events, err := io.ReadAll(tail.Body)
	require.NoError(t, err)
	require.Contains(t, string(events), "shutting down")
	require.NoError(t, upload.Close())
	require.Equal(t, "200 OK", <-status)
	require.NoError(t, s.Wait())
	out, err := exec.Command("jlq", "cat", filepath.Join(dir, "log")).Output()
	require.NoError(t, err)
	require.Equal(t, "1\n2\n3\n", string(out))
}

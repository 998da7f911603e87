package bench

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// BenchmarkPost appends one record with each request, from 32 connections. Every side replies
// when the record is durable. The floor is net/http with an exclusive writer, and has no checks.
func BenchmarkPost(b *testing.B) {
	const connections = 32
	jlq, set := newFixtures(b).jlq(b), JSON(connections*300)

	// run calls connect for each connection, and returns the number of records that it sent.
	run := func(b *testing.B, connect func() (send func(record []byte) error)) (sent int) {
		var senders []func([]byte) error
		for range connections {
			send := connect()
			require.NoError(b, send(set.Record(0)))
			senders, sent = append(senders, send), sent+1
		}
		var m Meter
		for b.Loop() {
			errs := make([]error, connections)
			m.Measure(set.Len(), func() {
				var clients sync.WaitGroup
				for n, send := range senders {
					clients.Go(func() {
						for i := n; i < set.Len() && errs[n] == nil; i += connections {
							errs[n] = send(set.Record(i))
						}
					})
				}
				clients.Wait()
			})
			require.NoError(b, errors.Join(errs...))
			sent += set.Len()
		}
		m.Report(b)
		return sent
	}

	for _, segments := range []int{1, 300} {
		overHTTP := func(b *testing.B, start func(dir string) webServer) {
			dir := b.TempDir()
			log := filepath.Join(dir, "log")
			manySegments(b, log, JSON(segments), segments)
			s := start(dir)
			sent := run(b, func() func([]byte) error {
				c := s.connect()
				return func(record []byte) error {
					_, err := c.post("v1/logs/log/records", "application/x-ndjson", record)
					return err
				}
			})
			r, err := partition.OpenReader(log, nil)
			require.NoError(b, err)
			_, next := r.Bounds()
			require.NoError(b, r.Close())
			require.EqualValues(b, segments+sent, next)
		}
		b.Run(fmt.Sprint("segments=", segments), func(b *testing.B) {
			b.Run("jlq", func(b *testing.B) {
				overHTTP(b, func(dir string) webServer { return startServe(b, jlq, dir) })
			})
			b.Run("floor", func(b *testing.B) {
				overHTTP(b, func(dir string) webServer { return startWeb(b, child(b, "post-server", 0, filepath.Join(dir, "log"))) })
			})
			b.Run("valkey", func(b *testing.B) { // a stream has no segments
				address := startValkey(b)
				sent := run(b, func() func([]byte) error {
					c := connectValkey(b, address)
					return func(record []byte) error {
						_, err := c.do("XADD", "log", "*", "r", string(record))
						return err
					}
				})
				length, err := connectValkey(b, address).do("XLEN", "log")
				require.NoError(b, err)
				require.Equal(b, []string{strconv.Itoa(sent)}, length)
			})
		})
	}
}

// childPostServer appends the body of each request to the log in dir.
func childPostServer(dir string, _ int) error {
	p, err := partition.Open(dir, nil)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("http://%s/\n", listener.Addr())
	return http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var offset uint64
		record, err := io.ReadAll(req.Body)
		if err == nil {
			offset, err = p.Append(record)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, "{\"first\":%d,\"count\":1}\n", offset)
	}))
}

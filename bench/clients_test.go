package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The client shares the cores with the server that it measures. So both protocols
// get a client of the same kind, which sends one request at a time and does little else.

// connection is a TCP connection for one goroutine.
type connection struct {
	net.Conn
	replies *bufio.Reader
	buf     []byte
}

func dial(tb testing.TB, address string) connection {
	conn, err := net.Dial("tcp", address)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, conn.Close()) })
	return connection{Conn: conn, replies: bufio.NewReaderSize(conn, 64<<10)}
}

// line returns the next line without its ending. It is valid until the next read.
func (c *connection) line() ([]byte, error) {
	line, err := c.replies.ReadSlice('\n')
	return bytes.TrimRight(line, "\r\n"), err
}

// httpClient speaks HTTP/1.1 to jlq serve.
type httpClient struct {
	connection
	host, token string
}

func (s webServer) connect() *httpClient {
	host := strings.Trim(strings.TrimPrefix(s.url, "http://"), "/")
	return &httpClient{dial(s.b, host), host, s.token}
}

// post returns the body of the response, which is valid until the next request.
// A status other than 200 or 204 is an error.
func (c *httpClient) post(path, contentType string, body []byte) ([]byte, error) {
	const head = "POST /%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n"
	c.buf = append(fmt.Appendf(c.buf[:0], head, path, c.host, c.token, contentType, len(body)), body...)
	if _, err := c.Write(c.buf); err != nil {
		return nil, err
	}
	line, err := c.line()
	ok := bytes.HasPrefix(line, []byte("HTTP/1.1 200")) || bytes.HasPrefix(line, []byte("HTTP/1.1 204"))
	length, chunked := 0, false
	for err == nil && len(line) > 0 {
		if value, found := bytes.CutPrefix(line, []byte("Content-Length: ")); found {
			if length, err = strconv.Atoi(string(value)); err != nil {
				break
			}
		}
		chunked = chunked || string(line) == "Transfer-Encoding: chunked"
		line, err = c.line()
	}
	c.buf = c.buf[:0]
	if err == nil && chunked {
		err = c.readChunks()
	} else if err == nil {
		err = c.read(length)
	}
	if err == nil && !ok {
		err = fmt.Errorf("POST /%s failed: %s", path, c.buf)
	}
	return c.buf, err
}

// read appends the next n bytes to c.buf.
func (c *connection) read(n int) error {
	c.buf = append(c.buf, make([]byte, n)...)
	_, err := io.ReadFull(c.replies, c.buf[len(c.buf)-n:])
	return err
}

func (c *httpClient) readChunks() error {
	for {
		line, err := c.line()
		if err != nil {
			return err
		}
		size, err := strconv.ParseInt(string(line), 16, 32)
		if err == nil {
			err = c.read(int(size))
		}
		if err == nil {
			line, err = c.line()
		}
		for err == nil && size == 0 && len(line) > 0 { // trailers
			line, err = c.line()
		}
		if err != nil || size == 0 {
			return err
		}
	}
}

// startValkey starts a server on loopback that syncs before every reply, and
// returns its address. It skips the test if valkey-server is not in PATH.
func startValkey(tb testing.TB) string {
	program, err := exec.LookPath("valkey-server")
	if err != nil {
		tb.Skip("valkey-server is not installed: micromamba install -c conda-forge valkey-server")
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(tb, err)
	address := free.Addr().(*net.TCPAddr)
	require.NoError(tb, free.Close())
	dir := tb.TempDir()
	// A rewrite of the append-only file would compete with the measurement.
	cmd := exec.Command(program, "--bind", "127.0.0.1", "--port", strconv.Itoa(address.Port), "--dir", dir, "--logfile", filepath.Join(dir, "log"),
		"--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0", "--save", "")
	require.NoError(tb, cmd.Start())
	tb.Cleanup(func() {
		require.NoError(tb, cmd.Process.Kill())
		require.Error(tb, cmd.Wait())
	})
	require.Eventually(tb, func() bool {
		conn, err := net.Dial("tcp", address.String())
		return err == nil && conn.Close() == nil
	}, time.Minute, 10*time.Millisecond, "valkey-server does not listen")
	return address.String()
}

// valkeyClient speaks RESP2.
type valkeyClient struct {
	connection
	values []string
}

func connectValkey(tb testing.TB, address string) *valkeyClient {
	return &valkeyClient{connection: dial(tb, address)}
}

// do runs a command, and returns the strings and numbers of its reply in order,
// without their nesting. The slice is valid until the next command.
func (c *valkeyClient) do(args ...string) ([]string, error) {
	c.buf = fmt.Appendf(c.buf[:0], "*%d\r\n", len(args))
	for _, arg := range args {
		c.buf = append(strconv.AppendInt(append(c.buf, '$'), int64(len(arg)), 10), "\r\n"...)
		c.buf = append(append(c.buf, arg...), "\r\n"...)
	}
	if _, err := c.Write(c.buf); err != nil {
		return nil, err
	}
	c.values = c.values[:0]
	for pending := 1; pending > 0; pending-- {
		line, err := c.line()
		if err != nil {
			return nil, err
		}
		kind, text := line[0], string(line[1:])
		switch kind {
		case '-':
			return nil, errors.New(text)
		case '+', ':':
			c.values = append(c.values, text)
			continue
		}
		n, err := strconv.Atoi(text)
		switch {
		case err != nil:
			return nil, err
		case n < 0: // null
		case kind == '*':
			pending += n
		default:
			c.buf = c.buf[:0]
			if err := c.read(n + len("\r\n")); err != nil {
				return nil, err
			}
			c.values = append(c.values, string(c.buf[:n]))
		}
	}
	return c.values, nil
}

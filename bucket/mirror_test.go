package bucket

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/mirror"
)

// host runs the command in a directory that has the log orders.
type host struct {
	t       *testing.T
	bucket  *s3test.Bucket
	dir     string
	url     string // of the copy
	audit   bool
	records string // all that were appended
	count   int
}

func newHost(t *testing.T, b *s3test.Bucket, audit bool) *host {
	h := &host{t: t, bucket: b, dir: t.TempDir(), url: b.Address + "/shop/orders", audit: audit}
	if audit {
		h.run("audit", "keygen", "example.com/shop", "shop.key")
		h.run("audit", "init", "orders", "--signing-key", "shop.key")
	}
	return h
}

func (h *host) command(args ...string) *exec.Cmd {
	cmd := exec.Command(jlqtest.Binary(h.t), args...)
	cmd.Dir, cmd.Env = h.dir, append(h.bucket.Environ(), "JLQ_S3_TIMEOUT=2m")
	return cmd
}

// output runs a command that must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s: %s", cmd.Args, &stderr)
	return string(out)
}

func (h *host) run(args ...string) string {
	h.t.Helper()
	return output(h.t, h.command(args...))
}

// fail runs a command that must exit with code, and returns what it prints.
func (h *host) fail(code int, args ...string) string {
	h.t.Helper()
	cmd := h.command(args...)
	out, err := cmd.CombinedOutput()
	require.Equal(h.t, code, cmd.ProcessState.ExitCode(), "%s: %v: %s", args, err, out)
	require.NotContains(h.t, string(out), s3test.SecretKey)
	require.NotContains(h.t, string(out), "cluster")
	return string(out)
}

// add appends n records to orders.
func (h *host) add(n int) {
	h.t.Helper()
	var lines strings.Builder
	for range n {
		fmt.Fprintf(&lines, "{\"id\":%d}\n", h.count)
		h.count++
	}
	cmd := h.command("append", "orders")
	if h.audit {
		cmd.Args = append(cmd.Args, "--signing-key", "shop.key")
	}
	cmd.Stdin = strings.NewReader(lines.String())
	output(h.t, cmd)
	h.records += lines.String()
}

// download copies the objects that hold records to a new directory, and returns their paths in the order of their keys.
func (h *host) download() (paths []string) {
	dir := h.t.TempDir()
	for i, key := range h.bucket.Keys() {
		if strings.HasSuffix(key, ".jsonl.zst") {
			paths = append(paths, filepath.Join(dir, fmt.Sprintf("%04d.jsonl.zst", i)))
			require.NoError(h.t, os.WriteFile(paths[len(paths)-1], h.bucket.Get(key), 0o600))
		}
	}
	return paths
}

// check requires that the copy has each record once: for jlq, after a restore, and for zstdcat.
func (h *host) check() {
	h.t.Helper()
	h.bucket.Inject(nil)
	require.Equal(h.t, h.records, h.run("cat", h.url))
	h.verify(h.url)
	h.restore()
	if _, err := exec.LookPath("zstdcat"); err == nil {
		require.Equal(h.t, h.records, output(h.t, exec.Command("zstdcat", h.download()...)))
	}
}

// verify requires that the log passes, and returns its notes.
func (h *host) verify(log string) string {
	h.t.Helper()
	if h.audit {
		return h.run("verify", "--public-key", "shop.key.pub", log)
	}
	return h.run("verify", log)
}

func (h *host) restore() {
	h.t.Helper()
	restored := filepath.Join(h.t.TempDir(), "restored")
	h.run("mirror", h.url, restored)
	require.Equal(h.t, h.records, h.run("cat", restored))
	h.verify(restored)
}

// eachLog runs test with a plain log and an audit log on each server.
func eachLog(t *testing.T, test func(*testing.T, *host)) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	for name, audit := range map[string]bool{"plain": false, "audit": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s3test.Each(t, func(t *testing.T, b *s3test.Bucket) { test(t, newHost(t, b, audit)) })
		})
	}
}

// TestKilledMirror kills a mirror at each of its writes, both before and after the store applies it.
func TestKilledMirror(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		kills := 0
		for _, fault := range []s3test.Fault{s3test.LoseRequest, s3test.LoseReply} {
			for step, killed := 1, true; killed; step++ {
				h.add(50)
				cmd, started, puts := h.command("mirror", "orders", h.url), make(chan struct{}), 0
				var stderr bytes.Buffer
				cmd.Stderr = &stderr
				h.bucket.Inject(func(r *http.Request) s3test.Fault {
					if r.Method != http.MethodPut {
						return s3test.None
					}
					puts++
					if puts != step {
						return s3test.None
					}
					<-started
					cmd.Process.Kill() // the exit code shows the effect
					return fault
				})
				exited := natstest.Spawn(t, cmd)
				close(started)
				<-exited
				h.bucket.Inject(nil)
				if killed = puts >= step; killed {
					kills++
					require.False(t, cmd.ProcessState.Success())
					h.add(7) // the next run would cut its objects elsewhere
					h.run("mirror", "orders", h.url)
				} else {
					require.True(t, cmd.ProcessState.Success(), "%s", &stderr)
				}
				require.Equal(t, h.records, h.run("cat", h.url), "fault %d at write %d", fault, step)
			}
		}
		require.GreaterOrEqual(t, kills, 4)
		h.check()
	})
}

// TestFaultyNetwork fails the first attempt of every request.
func TestFaultyNetwork(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		o := options(h.bucket.Endpoint)
		b, err := Connect(h.bucket.Address, &o)
		require.NoError(t, err)
		defer b.Close()
		for _, fault := range []s3test.Fault{s3test.LoseReply, s3test.SlowDown, s3test.CutBody} {
			failed := map[string]bool{}
			h.bucket.Inject(func(r *http.Request) s3test.Fault {
				id := r.Method + r.RequestURI + r.Header.Get("Range")
				failed[id] = !failed[id]
				if failed[id] {
					return fault
				}
				return s3test.None
			})
			h.add(100)
			r, err := mirror.Copy(t.Context(), filepath.Join(h.dir, "orders"), b.Path("shop/orders"), nil)
			require.NoError(t, err, "fault %d", fault)
			require.EqualValues(t, 100, r.Records)
			require.Equal(t, h.records, h.run("cat", h.url))
		}
		h.check()
	})
}

// TestRacingMirrors starts two mirrors at once, of which one has a longer copy of the log.
func TestRacingMirrors(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		for range 3 {
			h.add(40)
			h.run("mirror", "orders", "shorter")
			h.add(15)
			var exits []chan struct{}
			for _, from := range []string{"orders", "shorter"} {
				exits = append(exits, natstest.Spawn(t, h.command("mirror", from, h.url)))
			}
			for _, exited := range exits {
				<-exited // either may lose
			}
			h.run("mirror", "orders", h.url)
			require.Equal(t, h.records, h.run("cat", h.url))
		}
		h.check()
	})
}

func TestCheckOfCopy(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		h.add(10)
		h.run("mirror", "orders", h.url)
		h.run("mirror", "--check", "orders", h.url)
		h.add(1)
		require.Contains(t, h.fail(1, "mirror", "--check", "orders", h.url), "is behind")
	})
}

// TestFollower checks that --max-lag publishes records that fill no object, also after a short outage.
func TestFollower(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		h.add(1)
		cmd := h.command("mirror", "-f", "--max-lag=200ms", "orders", h.url)
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		exited := natstest.Spawn(t, cmd)
		defer func() {
			cmd.Process.Kill() // fails only if it has exited
			<-exited
		}()
		await := func(done func() bool) {
			t.Helper()
			for deadline := time.Now().Add(patience); !done(); {
				select {
				case <-exited:
					t.Fatalf("the mirror exited: %s", &stderr)
				case <-time.After(100 * time.Millisecond):
					require.True(t, time.Now().Before(deadline), "the mirror makes no progress")
				}
			}
		}
		copied := func() bool {
			out, err := h.command("cat", h.url).Output()
			return err == nil && string(out) == h.records
		}
		await(copied)
		var refused atomic.Int64
		h.bucket.Inject(func(*http.Request) s3test.Fault {
			refused.Add(1)
			return s3test.SlowDown
		})
		h.add(5)
		await(func() bool { return refused.Load() > 3 })
		h.bucket.Inject(nil)
		await(copied)
	})
}

func TestCostOfGet(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	h := newHost(t, s3test.NewBucket(t, s3test.MinIO), false)
	for range 3 {
		h.add(100_000)
		h.run("mirror", "orders", h.url)
	}
	h.bucket.Traffic()
	require.Equal(t, "{\"id\":150000}\n", h.run("get", h.url, "150000"))
	requests, bytes := h.bucket.Traffic()
	require.LessOrEqual(t, requests, int64(6))
	require.LessOrEqual(t, bytes, int64(1e6))
}

func TestOutageAndDenial(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	h := newHost(t, s3test.NewBucket(t, s3test.MinIO), false)
	for range 2 {
		h.add(10)
		h.run("mirror", "orders", h.url)
	}
	h.add(10)
	// A fault is never the end of the log, or damage, even if it hits only the records.
	for _, suffix := range []string{"", ".jsonl.zst"} {
		for _, args := range [][]string{{"cat", h.url}, {"mirror", "orders", h.url}, {"mirror", h.url, "restored"}} {
			inject := func(fault s3test.Fault) {
				h.bucket.Inject(func(r *http.Request) s3test.Fault {
					if strings.HasSuffix(r.URL.Path, suffix) {
						return fault
					}
					return s3test.None
				})
			}
			inject(s3test.Deny)
			require.Contains(t, h.fail(2, args...), "403 AccessDenied")
			inject(s3test.SlowDown)
			require.Contains(t, h.fail(6, append(args, "--s3-timeout=200ms")...), "is unavailable after 200ms")
		}
	}
	h.bucket.Inject(nil)
	require.Contains(t, h.fail(2, "mirror", "--object-lock=1d", "orders", h.url), "does not have Object Lock")
	require.Contains(t, h.fail(2, "cat", "s3://no-such-bucket/orders"), "the bucket does not exist")
}

func TestDuckDBReadsObjects(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	testplan.Program(t, "duckdb")
	h := newHost(t, s3test.NewBucket(t, s3test.MinIO), true)
	for range 2 {
		h.add(50_000)
		h.run("mirror", "orders", h.url)
	}
	query := fmt.Sprintf("SET autoinstall_known_extensions = false; SELECT count(*), count(DISTINCT id), max(id) FROM read_ndjson('%s/*.jsonl.zst')", filepath.Dir(h.download()[0]))
	require.Equal(t, "100000,100000,99999\n", output(t, exec.Command("duckdb", "-csv", "-noheader", "-c", query)))
}

// TestRestoreOfLockedObjects does to every object what Object Lock still permits.
func TestRestoreOfLockedObjects(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Parallel()
	for name, harm := range map[string]func(b *s3test.Bucket, key string){
		"deleted":     (*s3test.Bucket).Delete,
		"overwritten": func(b *s3test.Bucket, key string) { b.Put(key, []byte("overwritten")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t, s3test.NewLockedBucket(t, s3test.MinIO), true)
			for range 3 {
				h.add(20)
				h.run("mirror", "--object-lock", "2d", "orders", h.url)
			}
			keys := h.bucket.Keys()
			require.NotEmpty(t, keys)
			for _, key := range keys {
				retention, err := h.bucket.Do("GET", key, "retention", nil)
				require.NoError(t, err)
				require.Contains(t, string(retention), "COMPLIANCE")
				harm(h.bucket, key)
			}
			h.restore()
		})
	}
}

func TestExpiredObjects(t *testing.T) {
	eachLog(t, func(t *testing.T, h *host) {
		for range 2 {
			h.records = "" // only the last ones will remain
			h.add(10)
			h.run("mirror", "orders", h.url)
		}
		require.Contains(t, h.fail(1, "trim", "--execute", h.url), "no object has expired")
		for _, key := range h.bucket.Keys() {
			if strings.Contains(key, "/00000000000000000000.") {
				h.bucket.Delete(key)
			}
		}
		h.run("mirror", "--skip-expired", h.url, "rest")
		require.Equal(t, h.records, h.run("cat", "rest"))
		h.run("trim", h.url) // a dry run
		for _, command := range []string{"cat", "verify --strict=false", "count", "stat"} {
			require.Contains(t, h.fail(4, append(strings.Fields(command), h.url)...), "'jlq trim --execute "+h.url+"'")
		}
		h.run("trim", "--execute", h.url)
		require.Contains(t, h.fail(4, "mirror", "--check", "orders", h.url), "because it starts later")
		h.run("verify", "--strict=false", h.url) // The key holder has not authorized the trim.
		require.Equal(t, h.records, h.run("cat", h.url))
	})
}

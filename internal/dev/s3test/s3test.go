// Package s3test runs MinIO and SeaweedFS on loopback for tests.
//
//	func TestMain(m *testing.M) { os.Exit(s3test.Main(m)) }
//
//	s3test.Each(t, func(t *testing.T, b *s3test.Bucket) {
//		cmd.Env = b.Environ()
//		...
//	})
//
// A test binary has one server of each kind, and each test gets a bucket of its own. Clients reach
// it through a proxy, which counts the traffic and injects faults. On Linux, the servers die with
// the test process.
package s3test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"example.com/jlq/internal/dev/natstest"
	"example.com/jlq/internal/dev/testplan"
)

// The settings of every server.
const (
	Region    = "us-east-1"
	AccessKey = "testkey"
	SecretKey = "testsecret"
)

// Kind is the command of a server.
type Kind string

// The kinds of servers.
const (
	MinIO     Kind = "minio"
	SeaweedFS Kind = "weed"
)

var condaPackages = map[Kind]string{MinIO: "minio-server", SeaweedFS: "seaweedfs"}

// patience bounds each wait. Only a broken server should reach it.
const patience = 2 * time.Minute

// server is a running process.
type server struct {
	host    string // 127.0.0.1:PORT
	dir     string
	process *os.Process
	exited  chan struct{}
	ready   func() error // waits until the server has accepted a write
}

var (
	launch  sync.Once
	servers = map[Kind]*server{}
)

// Main runs the tests, stops the servers and returns the exit code. TestMain must call it.
func Main(m *testing.M) int {
	code := m.Run()
	for _, s := range servers {
		s.process.Kill() // fails only if the server has already exited
		<-s.exited
		if err := os.RemoveAll(s.dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	return code
}

// Each runs test with a new bucket on each kind of server, in parallel subtests.
func Each(t *testing.T, test func(*testing.T, *Bucket)) {
	for _, kind := range []Kind{MinIO, SeaweedFS} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			test(t, NewBucket(t, kind))
		})
	}
}

// need returns the server of a kind. It skips t below level CI, or if the server is not in PATH.
func need(t testing.TB, kind Kind) *server {
	t.Helper()
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	if _, err := exec.LookPath(string(kind)); err != nil {
		testplan.Missing(t, "%s, from the conda-forge package %s", kind, condaPackages[kind])
	}
	launch.Do(func() { // all at once, because each takes seconds
		for kind := range condaPackages {
			if _, err := exec.LookPath(string(kind)); err == nil {
				servers[kind] = start(t, kind)
			}
		}
	})
	s := servers[kind]
	if s == nil {
		t.Fatalf("%s did not start", kind)
	}
	if err := s.ready(); err != nil {
		log, _ := os.ReadFile(filepath.Join(s.dir, "log")) // only a help
		t.Fatalf("%s is not ready: %v\n%s", kind, err, log[max(0, len(log)-2000):])
	}
	return s
}

// start starts a server, and does not wait for it.
func start(t testing.TB, kind Kind) *server {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "s3test") // it outlives t
	check(err)
	data := filepath.Join(dir, "data")
	check(os.Mkdir(data, 0o700))
	port := natstest.Ports(t, 8)
	s := &server{host: fmt.Sprintf("127.0.0.1:%d", port), dir: dir}

	// The defaults listen on all interfaces, and contact the vendors.
	cmd := exec.Command(string(kind), "server")
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH")}
	if kind == MinIO {
		cmd.Args = append(cmd.Args, "--address", s.host, data)
		cmd.Env = append(cmd.Env, "MINIO_ROOT_USER="+AccessKey, "MINIO_ROOT_PASSWORD="+SecretKey, "MINIO_SITE_REGION="+Region,
			"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off")
	} else {
		const identities = `{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","Write","List"]}]}`
		check(os.WriteFile(filepath.Join(dir, "s3.json"), fmt.Appendf(nil, identities, AccessKey, SecretKey), 0o600))
		cmd.Args = append(cmd.Args, "-dir="+data, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
			"-master.volumeSizeLimitMB=256", "-volume.max=1000", "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0", "-s3.config=s3.json",
			"-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock")
		for i, service := range []string{"s3", "master", "volume", "filer"} {
			cmd.Args = append(cmd.Args, fmt.Sprintf("-%s.port=%d", service, port+2*i), fmt.Sprintf("-%s.port.grpc=%d", service, port+2*i+1))
		}
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	check(err)
	defer log.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	s.exited = natstest.Spawn(t, cmd)
	s.process, s.ready = cmd.Process, sync.OnceValue(s.await)
	return s
}

// await waits until the server stores an object. SeaweedFS is idle for about 15 seconds before its first one.
func (s *server) await() error {
	return s.retry(func() error {
		_, created := s.call("PUT", "/ready", nil, nil) // fails if an earlier round succeeded
		if _, err := s.call("PUT", "/ready/object", nil, []byte("data")); err != nil {
			return errors.Join(created, err)
		}
		return nil
	})
}

// retry calls try until it succeeds, the server exits or the patience ends.
func (s *server) retry(try func() error) error {
	for deadline := time.Now().Add(patience); ; {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-s.exited:
			return errors.New("the server exited")
		case <-time.After(100 * time.Millisecond):
		}
	}
}

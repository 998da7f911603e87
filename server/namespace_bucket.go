package server

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
)

// bucketStatusLife is how long the list, the metrics and the alerts reuse the names and statuses
// of logs in object storage. Each request there has a price, and a mirror uploads only every few minutes.
const bucketStatusLife = time.Minute

// bucketNames finds the logs under a prefix in object storage. It caches the listing, because each request to
// the store has a price.
type bucketNames struct {
	streamNames

	mu     sync.Mutex
	names  []string // the last listing, without the names that are known not to be logs
	listed time.Time
}

func (n *bucketNames) list() ([]string, error) {
	n.mu.Lock()
	names, listed := n.names, n.listed
	n.mu.Unlock()
	if time.Since(listed) < bucketStatusLife {
		return names, nil
	}
	names, err := n.dir.List()
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		if !errors.Is(err, store.ErrUnavailable) { // each further request would wait as long
			_, _, err = n.identify(name)
		}
		return errors.Is(err, errNoLog) // the status of a log reports any other error
	})
	if errors.Is(err, store.ErrUnavailable) {
		return names, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names, n.listed = names, time.Now()
	return names, nil
}

func (n *bucketNames) identify(name string) (kind string, _ fs.FileInfo, err error) {
	if kind, err = inspect.DirKind(n.dir.Join(name)); kind == "" && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		err = noLog(name)
	}
	return kind, nil, err
}

// recentStatus returns the status of a log in object storage, if it was read within bucketStatusLife.
func (s *Server) recentStatus(name string) (status logStatus, ok bool) {
	c := s.catalog
	c.mu.Lock()
	if known := c.known[name]; known != nil {
		status = *known
	}
	c.mu.Unlock()
	status.RecordsPerSecond = s.history.rate(name)
	return status, status.Archive && status.Error == "" && time.Since(status.measured) < bucketStatusLife
}

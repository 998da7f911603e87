package server

import (
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/server/internal/alert"
)

// maxLagSamples is an hour at the default interval.
const maxLagSamples = 720

// history holds the append rates of the logs and the recent lag of their consumer groups, as measured at each
// interval. It forgets logs and groups that no longer exist.
type history struct {
	mu       sync.Mutex
	measured time.Time
	growth   map[string]growth // by the log's name
	lag      map[groupKey][]lagSample
}

type groupKey struct{ log, group string }

// growth is how fast one log grew between the last two measurements.
type growth struct {
	next      map[int]uint64 // the next offset of each partition at the last measurement
	perSecond float64        // the records appended per second
}

type lagSample struct {
	Time time.Time `json:"time"`
	Lag  uint64    `json:"lag"`
}

// monitor measures all logs at each interval, until the server closes.
func (s *Server) monitor() {
	tick := time.NewTicker(s.opts.Every)
	defer tick.Stop()
	for failing := false; s.life.Err() == nil; {
		now := time.Now()
		all, err := s.statusOfAll(s.life)
		if err == nil || errors.Is(err, store.ErrUnavailable) {
			s.history.add(now, all)
		}
		logs := make([]alert.Log, len(all))
		for i, l := range all {
			logs[i] = alert.Log{Name: l.Name, Overview: l.Overview, Use: s.useLog}
			if l.Error != "" {
				logs[i].Err = errors.New(l.Error)
			}
			if l.uncounted { // without a partition it would seem missing, and later its old records would seem new
				logs[i].Partitions = []inspect.Extent{{Bytes: l.Bytes}}
			}
			if l.destination == nil {
				continue
			}
			if err := l.destination.Expire(); err != nil {
				s.opts.Logger.Warn("cannot apply the age limit", "log", l.Name, "error", err)
			}
		}
		s.alerts.Update(s.life, now, logs, s.catalog.paths.wrap(err))
		if err != nil && !failing && s.life.Err() == nil {
			s.opts.Logger.Warn("cannot measure all logs", "error", err)
		}
		failing = err != nil
		select {
		case <-tick.C:
		case <-s.life.Done():
		}
	}
}

// useLog calls use with a log open. Of a file set it passes only the current file, because
// rules follow rotations themselves, and acquire would copy all files after each change.
func (s *Server) useLog(name string, use func(path string, source *query.Source) error) (err error) {
	defer func() { err = s.catalog.paths.wrap(err) }() // Alerts show the error to clients and receivers.
	if set, _ := s.catalog.findSet(name); set != nil { // acquire reports the error
		// The source shows the framing, which an empty file does not.
		sample := set.last
		if n := len(set.files); sample.Empty && n > 1 {
			sample = set.files[n-2]
		}
		r, _ := s.catalog.resolve(name)
		if err := r.fenceSet(set); err != nil {
			return err
		}
		source, err := query.Open(sample.Path, nil)
		if err != nil {
			return err
		}
		return errors.Join(use(set.last.Path, source), source.Close())
	}
	l, err := s.catalog.open(name, time.Time{})
	if err != nil {
		return err
	}
	defer s.catalog.release(l)
	return use(l.loc.Path(), l.source)
}

func (h *history) add(now time.Time, all []logStatus) {
	h.mu.Lock()
	defer h.mu.Unlock()
	growths, lags := map[string]growth{}, map[groupKey][]lagSample{}
	for _, l := range all {
		g := growth{next: map[int]uint64{}}
		for _, p := range l.Partitions {
			if before, known := h.growth[l.Name].next[p.Partition]; known && p.Next > before {
				g.perSecond += float64(p.Next-before) / now.Sub(h.measured).Seconds()
			}
			g.next[p.Partition] = p.Next
		}
		growths[l.Name] = g
		for _, backlog := range l.Groups {
			key := groupKey{l.Name, backlog.Group}
			samples := append(h.lag[key], lagSample{now.UTC().Truncate(time.Millisecond), backlog.Lag})
			lags[key] = samples[max(0, len(samples)-maxLagSamples):]
		}
	}
	// A log that could not be read may still have its groups.
	for key, samples := range h.lag {
		if lags[key] == nil && slices.ContainsFunc(all, func(l logStatus) bool { return l.Name == key.log && l.Error != "" }) {
			lags[key] = samples
		}
	}
	h.measured, h.growth, h.lag = now, growths, lags
}

func (h *history) rate(log string) float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.growth[log].perSecond
}

func (h *history) lags(key groupKey) []lagSample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.lag[key])
}

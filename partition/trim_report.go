package partition

import (
	"strings"
)

// RetentionStats counts the work of [Options.Retention] and of explicit trims since
// the partition was opened.
type RetentionStats struct {
	Rounds   uint64 `json:"rounds"`          // retention checks and trims
	Segments uint64 `json:"segments"`        // segments dropped; 0 on a cluster
	Records  uint64 `json:"records"`         // records dropped
	Bytes    int64  `json:"bytes"`           // bytes of records dropped; an estimate if the log has no segments, as on a cluster
	Held     []Hold `json:"held,omitempty"`  // consumers for which the last round kept segments
	Lost     uint64 `json:"lost,omitempty"`  // records dropped although a consumer needed them
	Error    string `json:"error,omitempty"` // error of the last round, if any
}

// countTrim adds a trim to the statistics.
func (s *jobStats) countTrim(plan *TrimPlan, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retention.Rounds++
	s.retention.Held = plan.Held
	s.retention.Error = errorText(err)
	if !plan.Done {
		return
	}
	segments, records, bytes := plan.Dropped()
	if !plan.Ranges {
		s.retention.Segments += uint64(segments)
	}
	s.retention.Records += records
	s.retention.Bytes += bytes
	lost := uint64(0)
	for _, l := range plan.Lost {
		lost = max(lost, l.Records) // each consumer's lost range ends at the new start, so the largest includes the others
	}
	s.retention.Lost += lost
}

// trimNotices lists the lasting conditions that keep a background trim from dropping segments. They are saved so that
// each is logged only when it changes.
type trimNotices struct {
	err     string // the error of the trim; "" if it succeeded
	holders string // the names of the consumers that hold segments
	// misdated is set if a segment is kept because its files were modified recently, although a later segment has
	// expired.
	misdated bool
	// overruled is set if the signed policy of an audit log keeps segments that the retention limits would drop.
	overruled bool
}

// logTrim logs the outcome of a background trim. It logs a lasting condition, such as an error or a consumer that still
// needs old segments, only if that differs from the previous trim.
func (t *trimmer) logTrim(plan *TrimPlan, err error) {
	logger := t.opts.Logger
	if plan.Done {
		segments, records, bytes := plan.Dropped()
		logger.Debug("retention dropped segments", "log", t.local.Path,
			"segments", segments, "records", records, "bytes", bytes, "start", plan.NewStart)
		if plan.Unauthorized && !t.warnedUnsigned.Swap(true) {
			logger.Warn("retention dropped records without a signed policy, so 'jlq verify --strict' fails; see --signing-key in 'jlq help config'", "log", t.local.Path)
		}
		for _, l := range plan.Lost {
			logger.Warn("retention dropped records that were still needed", "log", t.local.Path,
				"by", l.Name, "offset", l.Offset, "records", l.Records)
		}
	}
	var names []string
	for _, h := range plan.Held {
		names = append(names, h.Name)
	}
	now := trimNotices{err: errorText(err), holders: strings.Join(names, ", "), misdated: plan.misdated, overruled: plan.overruled}
	t.loggedMu.Lock()
	before := t.logged
	t.logged = now
	t.loggedMu.Unlock()
	if now.overruled && !before.overruled {
		logger.Warn("retention keeps segments, because its limits are stricter than the signed policy; run 'jlq config' for details", "log", t.local.Path, "base", plan.NewStart)
	}
	if now.misdated && !before.misdated {
		logger.Warn("retention keeps expired segments, because an earlier segment has newer files; run 'jlq trim' for details",
			"log", t.local.Path, "base", plan.NewStart)
	}
	if now.holders != before.holders && now.holders != "" {
		logger.Info("retention keeps segments that are still needed", "log", t.local.Path, "by", now.holders)
	}
	if now.err != before.err && err != nil {
		logger.Warn("retention could not drop segments and will retry", "log", t.local.Path, "error", err)
	}
}

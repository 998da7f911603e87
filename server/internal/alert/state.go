package alert

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/service/inspect"
)

// state is the JSON layout of the file in which alerts are kept across restarts. docs/reference/format.md specifies it.
type state struct {
	Format  int                      `json:"format"`
	Rules   []savedRule              `json:"rules"`
	Waits   map[string]inspect.Waits `json:"waits,omitempty"` // when the unconsumed records of each log were first seen, by the log's name
	Pending []job                    `json:"pending,omitempty"`
}

type savedRule struct {
	Rule
	Measured time.Time `json:"measured,omitzero"`
	Alerts   []entry   `json:"alerts,omitempty"`
}

// save replaces the state file, and warns once if that fails. The caller holds m.mu.
func (m *Manager) save() {
	if m.stateFile == "" {
		return
	}
	s := state{Format: 1, Waits: m.waits, Pending: m.pending}
	for _, w := range m.rules {
		s.Rules = append(s.Rules, savedRule{w.Rule, w.measured, w.sorted()})
	}
	data, err := json.MarshalIndent(s, "", " ") // One line would look like a log.
	if err == nil {
		err = vfs.ReplaceFile(vfs.OS, m.stateFile, data, 0o600)
	}
	if err != nil && !m.unsaved {
		m.logger.Warn("cannot save the state of alerts, so a restart will repeat notifications; set state_file in the alerts file to a writable path", "error", err)
	}
	m.saved, m.unsaved = time.Now(), err != nil
}

// restore continues from the state file, if there is one. The caller holds m.mu.
func (m *Manager) restore() {
	var s state
	data, err := os.ReadFile(m.stateFile)
	if err == nil && (json.Unmarshal(data, &s) != nil || s.Format != 1) {
		s, err = state{}, errors.New("the file is damaged, or is from a later version")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.logger.Warn("ignoring the saved state of alerts, so notifications may be repeated", "path", m.stateFile, "error", err)
	}
	m.waits = s.Waits
	for _, j := range s.Pending {
		j.Summary = withoutQuote(j.Summary)
		m.enqueue(j.notification, sample{}, []string{j.Receiver})
	}
	for _, old := range s.Rules {
		w := &watch{}
		if i := slices.IndexFunc(m.rules, func(w watch) bool { return w.Name == old.Name }); i >= 0 {
			w = &m.rules[i]
		}
		if w.Log == old.Log && w.Group == old.Group { // or else it may cover old logs for the first time
			w.measured = old.Measured
		}
		for _, e := range old.Alerts {
			if w.Where != old.Where || old.WindowSeconds == 0 { // the count starts again
				e.Progress.Seen, e.Progress.Counts = time.Time{}, nil
			}
			if (w.Group == "") == (e.Group == "") && match(w.Log, e.Log) && match(w.Group, e.Group) && w.alerts != nil {
				w.alerts[groupID{e.Log, e.Group}] = e
			} else if e.State == stateFiring {
				m.announce(entry{Alert: Alert{Rule: e.Rule, Log: e.Log, Group: e.Group, Since: time.Now()}}, old.Notify, "is no longer covered by the rule")
			}
		}
	}
	m.save()
}

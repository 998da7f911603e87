package alert

import "time"

// The states of alerts, events and deliveries.
const (
	stateOK       = "ok"
	stateFiring   = "firing"
	stateResolved = "resolved"

	statePending = "pending"
	stateSent    = "sent"
	stateFailed  = "failed"
)

// Status is a snapshot of a [Manager]. It holds no secrets, and its slices are never nil.
type Status struct {
	Rules  []Rule  `json:"rules"`  // in the order of the configuration file
	Alerts []Alert `json:"alerts"` // in the order of their rules, and then sorted by log and group
	Events []Event `json:"events"` // the last 100, newest first
}

// Rule sets limits for the logs or groups that match its patterns.
type Rule struct {
	Name              string   `json:"name"`
	Log               string   `json:"log"`   // a path.Match pattern; "*" also matches names with slashes
	Group             string   `json:"group"` // a pattern like Log; empty if the rule is about records instead of groups
	MaxLag            uint64   `json:"max_lag,omitempty"`
	MaxAgeSeconds     float64  `json:"max_age_seconds,omitempty"`
	MaxDeadLetters    *uint64  `json:"max_dead_letters,omitempty"` // nil means no limit
	Where             string   `json:"where,omitempty"`
	MaxMatches        uint64   `json:"max_matches,omitempty"` // the most records that may match Where within WindowSeconds, if that is set
	WindowSeconds     float64  `json:"window_seconds,omitempty"`
	MaxSilenceSeconds float64  `json:"max_silence_seconds,omitempty"`
	Unreadable        bool     `json:"unreadable,omitempty"`
	Below             uint64   `json:"below"`   // an alert resolves once its values are down to this percentage of the limits
	Notify            []string `json:"notify"`  // the names of the receivers to notify
	Matched           int      `json:"matched"` // number of logs or groups that the rule covers
}

// Alert is the state of one rule for one log or group, with the last successful measurement.
type Alert struct {
	Rule        string    `json:"rule"`
	Log         string    `json:"log"`
	Group       string    `json:"group"`
	State       string    `json:"state"` // "firing" or "ok"
	Since       time.Time `json:"since"` // when State last changed, or the group was first seen
	Lag         uint64    `json:"lag"`
	AgeSeconds  float64   `json:"age_seconds"`
	DeadLetters uint64    `json:"dead_letters"`
	Matches     uint64    `json:"matches,omitempty"` // the number of matching records in the rule's time window
	Error       string    `json:"error,omitempty"`   // why the log could not be measured last time
}

// Event records that an alert fired or resolved.
type Event struct {
	Time       time.Time  `json:"time"`
	Rule       string     `json:"rule"`
	Log        string     `json:"log"`
	Group      string     `json:"group"`
	State      string     `json:"state"` // "firing" or "resolved"
	Summary    string     `json:"summary"`
	Deliveries []Delivery `json:"deliveries"`
}

// Delivery is the progress of one event to one receiver.
type Delivery struct {
	Receiver string `json:"receiver"`
	State    string `json:"state"` // "pending", "sent" or "failed"
	Attempts int    `json:"attempts"`
	Error    string `json:"error,omitempty"` // the last error; empty once sent
}

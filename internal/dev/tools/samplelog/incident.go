package main

import "time"

// In the incident, a new version of the payments service cannot reach the bank until
// it is rolled back.
var (
	rolledOut  = time.Date(2026, 3, 2, 8, 40, 0, 0, time.UTC)
	broken     = rolledOut.Add(2 * time.Minute)
	rolledBack = rolledOut.Add(15 * time.Minute)
)

// down reports whether the bank is unreachable at the given time.
func (s *shop) down(at time.Time) bool { return at.After(broken) && at.Before(rolledBack) }

// incident logs the rollout, the alert and the rollback.
func (s *shop) incident() {
	s.write(rolledOut, "payments", "info", "version rolled out").Version = "4.2.1"
	s.write(broken.Add(4*time.Minute), "payments", "fatal", "no payment taken for 4 minutes")
	s.write(rolledBack, "payments", "warn", "version rolled back").Version = "4.2.0"
}

// noAnswer logs three five-second timeouts and returns the time of the eventual reply.
// These records reach the log out of order.
func (s *shop) noAnswer(placed *record, at time.Time) time.Time {
	for attempt := 1; attempt <= 3; attempt++ {
		at = at.Add(5 * time.Second)
		r := s.write(at, "payments", "error", "bank does not answer")
		r.arrives = at.Add(s.between(0, 2*time.Second))
		r.Trace, r.Order, r.Attempt = placed.Trace, placed.Order, attempt
		r.Error = &failure{Kind: "timeout", Upstream: "bank-2", Address: "10.2.0.17:443"}
		r.Latency = 50000 + s.latency(20)
	}
	return at.Add(s.between(time.Second, 30*time.Second))
}

package monitor

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/partition"
)

// The kinds of events that are not findings of a verification.
const (
	KindCreated = "created" // a note: this run creates the checkpoint file
	KindSeen    = "seen"    // a note: the seen file cannot be parsed
	KindOmitted = "omitted" // a problem that counts the problems beyond the limits of a report
)

// Event is something to tell the user. It is a problem unless Note is set.
type Event struct {
	audit.Problem

	// Erasure is set if the event is a signed erasure. Its Kind is then [partition.KindErased], or
	// [partition.KindErasure] if the log still holds some of the records, and its Reason is empty.
	Erasure *audit.Erasure

	// Partition is the report that a problem comes from. It is nil if the problem concerns the whole log.
	Partition *audit.PartitionReport

	// Unfinished means that a writer, mirror or erasure causes this event while it works. Such an event is a note, unless
	// a signed erasure is pending, or a mirror has not yet stored the checkpoint of its records.
	Unfinished bool
}

func note(kind, path, reason string) Event {
	return Event{Problem: audit.Problem{Kind: kind, Path: path, Reason: reason, Note: true}}
}

// compare returns every problem of report, and the erasures and notes that are not in r. now is what counts as reported
// once those events are delivered. It lacks the notes that have gone, so that they are reported again if they return.
// unfinished holds the findings that work in progress can explain.
func (r reported) compare(report audit.Report, unfinished map[audit.Problem]bool) (events []Event, now reported) {
	now = reported{Format: seenFormat, Erasures: map[string]uint64{}, Notes: []string{}}
	maps.Copy(now.Erasures, r.Erasures)
	addFindings := func(findings []audit.Problem, from *audit.PartitionReport) {
		for _, p := range findings {
			switch {
			case !p.Note:
				events = append(events, Event{Problem: p, Partition: from, Unfinished: unfinished[p]})
			case p.Kind == partition.KindErased, p.Kind == partition.KindErasure: // These repeat a signed erasure, range by range.
			default:
				id := noteID(p)
				now.Notes = append(now.Notes, id)
				if !slices.Contains(r.Notes, id) {
					events = append(events, Event{Problem: p, Unfinished: unfinished[p]})
				}
			}
		}
	}
	for _, p := range report.Partitions {
		addFindings(p.Problems, &p)
		if p.Omitted > 0 {
			omitted := audit.Problem{Kind: KindOmitted, Path: p.Path, Reason: human.Count(p.Omitted, "more problem") + " not shown"}
			events = append(events, Event{Problem: omitted, Partition: &p})
		}
		mayBeErasing := slices.ContainsFunc(p.Problems, func(p audit.Problem) bool { return p.Kind == partition.KindErasure && unfinished[p] })
		for _, e := range p.Erasures {
			id := erasureID(p.Origin, e)
			now.Erasures[id] = e.Remaining
			// Only a restore raises the number of readable records. A trim or a mirror's own erasure lowers it.
			if remaining, ok := r.Erasures[id]; !ok || e.Remaining > remaining {
				event := erasureEvent(p.Path, e)
				event.Unfinished = mayBeErasing && !ok && e.Remaining > 0
				events = append(events, event)
			}
		}
	}
	addFindings(report.Problems, nil)
	return events, now
}

// mayClear reports whether events show work in progress, and no other problem.
func mayClear(events []Event) bool {
	return slices.ContainsFunc(events, func(e Event) bool { return e.Unfinished }) &&
		!slices.ContainsFunc(events, func(e Event) bool { return !e.Unfinished && !e.Note })
}

func erasureEvent(path string, e audit.Erasure) Event {
	event := Event{Problem: audit.Problem{Kind: partition.KindErased, Path: path, Offset: e.Records[0].From, Note: true}, Erasure: &e}
	for _, r := range e.Records {
		event.Records += r.Len()
	}
	if e.Remaining > 0 {
		event.Kind = partition.KindErasure
	}
	return event
}

// erasureID identifies an erasure by what was signed, which no move, trim or restore of the log changes.
func erasureID(origin string, e audit.Erasure) string {
	text := fmt.Appendf(nil, "%s\n%d\n", origin, e.Time.Unix())
	for _, r := range e.Records {
		text = fmt.Appendf(text, "%d %d\n", r.From, r.To)
	}
	return fmt.Sprintf("%x", sha256.Sum256(append(text, e.Reason...)))
}

// noteID identifies a note. It covers the reason, because some notes differ in nothing else. A reworded note is
// therefore reported once more.
func noteID(p audit.Problem) string {
	text := fmt.Appendf(nil, "%s\n%s\n%d %d %d %d\n%s", p.Kind, p.Path, p.Offset, p.Records, p.Position, p.Length, p.Reason)
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

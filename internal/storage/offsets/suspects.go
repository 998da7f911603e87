package offsets

import "fmt"

// Suspects describes the search for a record that crashes its consumer. A suspect is an unfinished record that can have
// been running at a crash. Discarding the value is always safe: the search starts again at the next crash.
type Suspects struct {
	Crashes int    `json:"crashes"`       // the number of crashes that any of the suspects can have caused
	End     uint64 `json:"end,omitempty"` // the offset after the last suspect; 0 until a record is delivered after the crash

	// The suspects can be delivered one at a time. Unless Turn is empty, the record at Offset has its turn.
	Turn   Turn   `json:"turn,omitempty"`
	Offset uint64 `json:"offset,omitempty"`

	// Blamed counts the further crashes that happened while the record at the offset Culprit ran alone.
	Blamed  int    `json:"blamed,omitempty"`
	Culprit uint64 `json:"culprit,omitempty"`
}

// Turn says whether a crash is evidence against the suspect that was delivered last.
type Turn string

// These are the kinds of [Turn].
const (
	TurnAlone  Turn = "alone"  // no other record can be the cause
	TurnShared Turn = "shared" // other records are running too
)

// EndTurn leaves no record with a turn.
func (s *Suspects) EndTurn() { s.Turn, s.Offset = "", 0 }

// SuspectNext converts the crashes of an entry without suspects, as releases up to 0.5.0 store it. After one crash, those
// deliver the record at Next alone. A claim calls it even if the last holder has not crashed, so that the new holder does the same.
func (e *Entry) SuspectNext() {
	nacked := len(e.Progress.Nacks) > 0 && e.Progress.Nacks[0][0] == e.Next
	if e.Suspects.Crashes == 0 && e.Attempts > 0 && !nacked {
		e.Suspects = Suspects{Crashes: min(e.Attempts, maxCrashes), End: e.Next + 1, Turn: TurnAlone, Offset: e.Next}
	}
}

// CountCrash notes that the holder of the partition died with records in flight.
func (e *Entry) CountCrash() {
	s := &e.Suspects
	switch {
	case s.Turn != TurnAlone:
		s.Crashes = min(s.Crashes+1, maxCrashes)
	case s.Culprit == s.Offset:
		s.Blamed = min(s.Blamed+1, maxCrashes)
	default:
		s.Blamed, s.Culprit = 1, s.Offset
	}
	if s.Turn != TurnAlone || s.Offset == e.Next {
		e.Attempts++
	}
}

// maxCrashes limits the two counts of [Suspects], so that their sum with a nack count fits in 32 bits.
const maxCrashes = maxAttempts / 4

func (d decoder) suspects() (s Suspects, err error) {
	err = d.object(func(name string) (err error) {
		switch name {
		case "crashes":
			s.Crashes, err = number[int](d, 0, maxCrashes)
		case "end":
			s.End, err = number[uint64](d, 0, MaxNext)
		case "turn":
			var text string
			text, err = value[string](d)
			s.Turn = Turn(text)
		case "offset":
			s.Offset, err = number[uint64](d, 0, MaxNext-1)
		case "blamed":
			s.Blamed, err = number[int](d, 0, maxCrashes)
		case "culprit":
			s.Culprit, err = number[uint64](d, 0, MaxNext-1)
		default:
			err = d.skip()
		}
		return err
	})
	if err == nil && s.Turn != "" && s.Turn != TurnAlone && s.Turn != TurnShared {
		err = fmt.Errorf("turn: %.80q is neither %q nor %q", s.Turn, TurnAlone, TurnShared)
	}
	return s, err
}

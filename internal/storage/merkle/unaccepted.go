package merkle

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// maxUnaccepted is the most ranges that a checkpoint lists as unaccepted. Without a limit, enough crashes would make the
// checkpoint too large to read, which would stop the writer.
const maxUnaccepted = 1000

// Span is the half-open range of offsets [From, To).
type Span struct{ From, To uint64 }

// Unaccepted lists, in ascending order, the records that a writer found unsigned and then signed, and that the key holder
// has not accepted. Anyone who can write to the log's files may have added them.
type Unaccepted []Span

// Unaccepted returns the adopted records that the key holder has not accepted. If they form more than 1,000 ranges, the
// first range spans the oldest of them. It then includes records that were never adopted, but no adopted one is left out.
func (a *Authority) Unaccepted() (list Unaccepted) {
	for _, e := range a.Adoptions {
		if last := len(list) - 1; last >= 0 && list[last].To == e.From {
			list[last].To = e.To
		} else {
			list = append(list, Span{e.From, e.To})
		}
	}
	if surplus := len(list) - maxUnaccepted; surplus > 0 {
		list[surplus].From = list[0].From
		list = list[surplus:]
	}
	return list
}

// Find returns the range that contains offset, if there is one.
func (u Unaccepted) Find(offset uint64) (_ Span, found bool) {
	for _, s := range u {
		if s.From <= offset && offset < s.To {
			return s, true
		}
	}
	return Span{}, false
}

// text returns the value of a checkpoint's line "unaccepted", such as "3:5 9:10" or "none".
func (u Unaccepted) text() string {
	if len(u) == 0 {
		return "none"
	}
	fields := make([]string, len(u))
	for i, s := range u {
		fields[i] = fmt.Sprintf("%d:%d", s.From, s.To)
	}
	return strings.Join(fields, " ")
}

func parseUnaccepted(text string) (list Unaccepted, err error) {
	if text == "none" {
		return nil, nil
	}
	for field := range strings.SplitSeq(text, " ") {
		fromText, toText, _ := strings.Cut(field, ":")
		from, fromErr := strconv.ParseUint(fromText, 10, 64)
		to, toErr := strconv.ParseUint(toText, 10, 64)
		if err := errors.Join(fromErr, toErr); err != nil {
			return nil, err
		}
		if to <= from {
			return nil, errors.New("a range is empty")
		}
		list = append(list, Span{from, to})
	}
	return list, nil
}

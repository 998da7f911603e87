package inspect

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"example.com/jlq/group"
	"example.com/jlq/topic"
)

// ErrAmbiguous reports an offset or a record ID that several pending dead letters have.
var ErrAmbiguous = errors.New("is ambiguous")

// IsDeadLetterName reports whether text has a form that [FindDeadLetters] can match.
func IsDeadLetterName(text string) bool {
	if _, err := strconv.ParseUint(text, 10, 64); err == nil {
		return true
	}
	id, number, hasNumber := strings.Cut(text, "/")
	if _, err := strconv.ParseUint(number, 10, 64); hasNumber && err != nil {
		return false
	}
	_, err := topic.ParseID(id)
	return err == nil
}

// FindDeadLetters looks up pending dead letters of g. Each of names is a [group.DeadLetter.Name], a record ID or an
// offset. A partition that is not negative limits the search. It returns the set of full names that it has found,
// and those of names that match nothing. The error matches [ErrAmbiguous] if one of names matches several dead
// letters, and lists their full names.
func FindDeadLetters(ctx context.Context, g *group.Group, partition int, names []string) (found map[string]bool, missing []string, _ error) {
	if len(names) == 0 {
		return nil, nil, nil
	}
	matches := map[string][]string{}
	for _, name := range names {
		matches[name] = nil
	}
	for l, err := range g.DeadLetters(ctx) {
		if err != nil {
			return nil, nil, err
		}
		if partition >= 0 && l.From != partition {
			continue
		}
		offset := strconv.FormatUint(l.Offset, 10)
		for _, form := range []string{l.Name, l.Partition + "@" + offset, offset} {
			if earlier, named := matches[form]; named {
				matches[form] = append(earlier, l.Name)
			}
		}
	}
	found = map[string]bool{}
	var ambiguous []error
	for _, name := range names {
		switch letters := matches[name]; len(letters) {
		case 0:
			missing = append(missing, name)
		case 1:
			found[letters[0]] = true
		default:
			ambiguous = append(ambiguous, fmt.Errorf("%s %w; name one or more of these dead letters: %s", name, ErrAmbiguous, strings.Join(letters, " ")))
		}
	}
	return found, missing, errors.Join(ambiguous...)
}

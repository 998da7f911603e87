package filter

import (
	"bytes"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// similarity is the way in which two paths are alike. A lower one is closer.
type similarity int

const (
	sameKeys    similarity = iota // .log.level and ."log.level", or .a.b and .a[].b
	sameLetters                   // .userId and .user_id
	moved                         // .country and .user.country
	misspelled
	unrelated
)

// Suggest returns the path in the sample records that an absent field most likely
// means, or "". field is as for [Fields.Add]. The result may contain [].
func Suggest(field string, samples [][]byte) string {
	if meant, _ := suggest(elementPath(field), samples); meant != nil {
		return formatPath(meant)
	}
	return ""
}

func suggest(want []step, samples [][]byte) (meant []step, how similarity) {
	// These limits bound the time spent on huge records.
	const maxDepth = 16
	budget := 100_000 // the number of values that may still be visited

	if len(formatPath(want)) > human.MaxSpelled {
		return nil, unrelated
	}
	wantKeys, indexes := splitPath(want)
	best := []int{int(unrelated)}
	var visit func(path []step, value []byte)
	visit = func(path []step, value []byte) {
		budget--
		if budget < 0 || len(path) > maxDepth {
			return
		}
		keys, arrays := splitPath(path)
		how, distance := compareKeys(wantKeys, keys)
		if rank := []int{int(how), distance, max(len(arrays)-len(indexes), len(indexes)-len(arrays))}; slices.Compare(rank, best) < 0 {
			best, meant = rank, slices.Clone(path)
		}
		jsonl.Members(value, func(key, v []byte) {
			if len(key) <= human.MaxSpelled {
				visit(append(path, step{key: string(jsonl.AppendUnescaped(nil, key))}), v)
			}
		})
		if kindOf(value) == kindArray {
			for v := range jsonl.Elements(value) {
				visit(append(path, step{element: true, any: true}), v)
			}
		}
	}
	for _, sample := range samples {
		visit(nil, bytes.TrimSpace(sample))
	}
	for i := range meant {
		if meant[i].any && len(indexes) > 0 {
			meant[i], indexes = indexes[0], indexes[1:]
		}
	}
	// A path that only leads past the end of an array has no better spelling.
	if len(meant) <= len(want) && slices.Equal(meant, want[:len(meant)]) {
		return nil, unrelated
	}
	return meant, similarity(best[0])
}

// splitPath returns the keys of a path, split at dots, and its array steps.
func splitPath(path []step) (keys []string, indexes []step) {
	for _, s := range path {
		if s.element {
			indexes = append(indexes, s)
		} else {
			keys = append(keys, strings.Split(s.key, ".")...)
		}
	}
	return keys, indexes
}

var keyPunctuation = strings.NewReplacer("_", "", "-", "", "@", "", "$", "", " ", "")

// compareKeys returns how two lists of keys are alike, and a distance that ranks equal similarities.
func compareKeys(a, b []string) (_ similarity, distance int) {
	letters := func(keys ...string) string { return keyPunctuation.Replace(strings.ToLower(strings.Join(keys, ""))) }
	if len(a) > len(b) {
		a, b = b, a
	}
	switch {
	case len(a) == 0:
		return unrelated, 0
	case slices.Equal(a, b):
		return sameKeys, 0
	case letters(a...) == letters(b...):
		return sameLetters, 0
	case len(a) < len(b):
		shared := 0
		for _, key := range b[:len(b)-1] {
			if shared < len(a)-1 && letters(key) == letters(a[shared]) {
				shared++
			}
		}
		if letters(a[shared:]...) != letters(b[len(b)-1]) {
			return unrelated, 0
		}
		return moved, len(b) - len(a)
	}
	sorted := func(s string) string { return string(slices.Sorted(slices.Values([]byte(s)))) }
	for i := range a {
		x, y := letters(a[i]), letters(b[i])
		d := human.Distance(x, y)
		// Short keys such as id and ip are too easily alike, unless letters are swapped.
		if d > 2 || d > (max(len(x), len(y))-1)/3 && sorted(x) != sorted(y) {
			return unrelated, 0
		}
		distance += d
	}
	return misspelled, distance
}

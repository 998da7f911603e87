package human

import "slices"

// MaxSpelled is the length in bytes of the longest name that is compared with others for a suggestion. The time of a
// comparison grows with the product of the two lengths.
const MaxSpelled = 256

// Distance returns the Levenshtein distance of a and b, in bytes. If they differ and one is longer than [MaxSpelled],
// it returns the greater length, as if they had nothing in common.
func Distance(a, b string) int {
	if a == b {
		return 0
	}
	if longer := max(len(a), len(b)); longer > MaxSpelled {
		return longer
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}

// Nearest returns the name that given most likely misspells, or "". The two may differ by one edit or swap of
// letters, and by more if one is longer than six bytes. A wider limit would suggest other words, such as cri for csv.
func Nearest(given string, names []string) (nearest string) {
	letters := func(word string) []byte { return slices.Sorted(slices.Values([]byte(word))) }
	best := len(given)
	for _, name := range names {
		d := Distance(given, name)
		if d == 2 && slices.Equal(letters(given), letters(name)) {
			d = 1
		}
		if limit := max(1, (max(len(given), len(name))-1)/3); d > 0 && d <= limit && d < best {
			best, nearest = d, name
		}
	}
	return nearest
}

// DidYouMean returns a suggestion to append to an error message, or "" if name is empty.
func DidYouMean(name string) string {
	if name == "" {
		return ""
	}
	return "; did you mean " + name + "?"
}

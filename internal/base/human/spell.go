package human

// Distance returns the Levenshtein distance of a and b, in bytes.
func Distance(a, b string) int {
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

// Nearest returns the name that given most likely misspells, or "". The two may
// differ by two edits, or by a third of a longer word.
func Nearest(given string, names []string) (nearest string) {
	best := min(max(2, len(given)/3)+1, len(given))
	for _, name := range names {
		if d := Distance(given, name); d > 0 && d < best {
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

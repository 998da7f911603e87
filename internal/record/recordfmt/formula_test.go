package recordfmt

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFormulas reads headings and cells back with the quoting rules of a spreadsheet.
func TestFormulas(t *testing.T) {
	tsvEscapes := strings.NewReplacer("\t", `\t`, "\r", `\r`, "\n", `\n`)
	for prefix, texts := range map[string][]string{
		"'": {"=", "=1", `=HYPERLINK("a","b")`, "\t=1", "\r=1", "+1+1", "-2+3", "@SUM(A1)", "-a|b!c", "--x", "-5\n", "-1e+", "+1 555"},
		"":  {"-", "+", "@", "-5", "+4.50", "-.5", "-1e-9", "@timestamp", "@größe_2", "-v", "a=1", "'=1", `"open`, `"=1+1"`, "\"a\tb", `a"b`},
	} {
		for _, text := range texts {
			quoted, err := json.Marshal(text)
			require.NoError(t, err)
			line := fmt.Sprintf(`{%s:%[1]s,"n":-1}`, quoted)
			for name, comma := range map[string]rune{"csv": ',', "tsv": '\t'} {
				r := csv.NewReader(strings.NewReader(layOut(t, Options{Format: name}, line)))
				r.Comma, r.LazyQuotes = comma, true
				rows, err := r.ReadAll()
				require.NoError(t, err)
				want := prefix + text
				if name == "tsv" {
					want = tsvEscapes.Replace(want)
				}
				require.Equal(t, [][]string{{want, "n"}, {want, "-1"}}, rows, name)
			}
		}
	}
}

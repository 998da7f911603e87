package erase

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"example.com/jlq/internal/storage/erasure"
)

func withTextMasked(line, text string) string {
	data := []byte(line)
	masks, _ := findText(data, []byte(text))
	for _, m := range masks {
		erasure.Fill(data[m.Start:m.End], erasure.Asterisk)
	}
	return string(data)
}

func TestAccentsMatchInEitherForm(t *testing.T) {
	stored := []string{
		"Ren\u00e9 M\u00fcller", "Rene\u0301 Mu\u0308ller", "Ren\u00e9 Mu\u0308ller",
		`Ren\u00e9 M\u00fcller`, `Rene\u0301 Mu\u0308ller`, `Rene\\u0301 Mu\\u0308ller`,
	}
	for _, text := range stored[:3] {
		for _, name := range stored {
			stars := strings.Repeat("*", len(name))
			require.Equal(t, `{"file":"/`+stars+`.pdf"}`, withTextMasked(`{"file":"/`+name+`.pdf"}`, text))
			require.Equal(t, "sent to "+stars, withTextMasked("sent to "+name, text))
		}
	}
}

func TestOtherLettersAreNotMasked(t *testing.T) {
	for line, text := range map[string]string{
		`"Rene"`:                 "Ren\u00e9",
		"\"Ren\u00e9\"":          "Rene",
		"\"Rene\u0300\"":         "Ren\u00e9",
		"\"Le\u0302\u0301\"":     "L\u00ea",
		"\"\\n\u0303\"":          "\u00f1",
		"\"\u1112\u1161\u11ab\"": "\ud558",
	} {
		require.Equal(t, line, withTextMasked(line, text))
	}
}

func TestReasonWithOtherAccentsIsRefused(t *testing.T) {
	_, err := Run(t.Context(), "log", Selection{Text: "Ren\u00e9"}, &Options{Reason: "asked by Rene\u0301", fs: newLog(t)})
	require.ErrorContains(t, err, "the reason contains the text")
}

// Whatever the form of each letter, the name is gone and the record stays valid.
func TestAnyMixOfFormsIsMasked(t *testing.T) {
	letters := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "n", "\u00e9", "\u00f1", "\u1ec7", "\ud55c", "\u304c", "\n", `"`}), 1, 6)
	rapid.Check(t, func(t *rapid.T) {
		spell := func(letters []string) (text string) {
			for _, letter := range letters {
				text += rapid.SampledFrom([]norm.Form{norm.NFC, norm.NFD}).Draw(t, "form").String(letter)
			}
			return text
		}
		name := letters.Draw(t, "name")
		line, err := json.Marshal(spell(letters.Draw(t, "before")) + spell(name) + spell(letters.Draw(t, "after")))
		require.NoError(t, err)
		var after string
		require.NoError(t, json.Unmarshal([]byte(withTextMasked(string(line), spell(name))), &after))
		require.NotContains(t, norm.NFC.String(after), strings.Join(name, ""))
	})
}

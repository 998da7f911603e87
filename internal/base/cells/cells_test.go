package cells

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWidth(t *testing.T) {
	for text, want := range map[string]int{
		"": 0, "pump": 4, "e\u0301": 1, "漢字": 4, "\u1112\u1161\u11ab": 2, "👩‍🔧": 2, "🇮🇳": 2, "ｶﾞ": 2,
		"का": 2, "क्योंकि": 5, "भुगतान": 5, "กำลัง": 4, "ซ้ำ": 2, "தமிழ்": 4, "বাংলা": 5,
		"a pump ↵ 漢字 cafe\u0301 hums…": 24, "🇮🇳ab🇮🇳": 6, "\u2764\ufe0f": 2, "1\ufe0f\u20e3": 2, "🏳\ufe0f\u200d🌈": 2,
	} {
		require.Equal(t, want, Width(text), text)
		require.Equal(t, want, Width([]byte(text)), text)
		joined, sum := "", 0
		for glyph, width := range Glyphs(text) {
			require.Equal(t, Width(glyph), width, text)
			joined += glyph
			sum += width
		}
		require.Equal(t, text, joined)
		require.Equal(t, want, sum, text)
	}
}

func TestCutsKeepClustersWhole(t *testing.T) {
	for _, c := range []struct {
		text       string
		width      int
		start, end string
	}{
		{"pump", -1, "", ""}, {"pump", 3, "pum", "ump"}, {"pump", 9, "pump", "pump"},
		{"ae\u0301", 2, "ae\u0301", "ae\u0301"}, {"漢字", 3, "漢", "字"}, {"काका", 3, "का", "का"}, {"กำกำ", 1, "", ""},
	} {
		length, columns := Start(c.text, c.width)
		require.Equal(t, c.start, c.text[:length])
		require.Equal(t, Width(c.start), columns)
		require.Equal(t, c.end, c.text[len(c.text)-End(c.text, c.width):])
	}
}

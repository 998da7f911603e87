package browse

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/query"
)

func TestTree(t *testing.T) {
	long := strings.Repeat("word ", 20)
	v := view(t, newFile(t, `{"level":"error","stack":"panic: \"x\"\n\tmain.go:7\u001b[2J","a":{"b":[1,{}]},"long":"`+long+`"}`+"\n"))
	v.press("Right", "Right", "Right", "Right").shows(`panic: "x" ↵ main.go:7`).press("Enter")
	v.shows(`^▾ stack:\n    panic: "x"\n        main.go:7\\u001b\[2J\n▾ a:\n  ▾ b:\n      \[0\]: 1\n      \[1\]: {}\n▾ long:\n    (word ){14}word\n    (word ){4}word$`)
	v.press("j", "j", "y")
	require.Equal(t, "panic: \"x\"\n\tmain.go:7\\u001b[2J", v.clipboard)
	v.press("Enter", "j", "j", "j", "Left", "Left").shows(`^▸ stack: .*\n▾ a:\n  ▸ b: \[1,{}\]$`).press("Right").shows(`\[0\]: 1`)
}

func TestTreeFindsWrappedText(t *testing.T) {
	v := view(t, newFile(t, `{"a":1,"a":"`+strings.Repeat("word ", 14)+`cut into eight"}`+"\n"))
	v.press("Enter", "f").shows("repeats this key").enter("/cut into").shows(`cut\n +into`)
	require.Equal(t, 2, v.panel().cursor)
}

func TestActionsOnAField(t *testing.T) {
	v := view(t, newFile(t, logLines(0, 600)+`{"msg":"text","user":{"id":"7"}}`+"\n"))
	on := func(label string) *viewer { return v.press("Enter").enter("/" + label) }
	v.enter(":7").press("y")
	require.Equal(t, logLine(7), v.clipboard)
	v.enter("&.user.id == 7 || .user.id == 8")
	on("level").press("f").shows("12 of 601")
	on("k1").press("x").shows("8 of 601").selects(57)
	require.Equal(t, `((.user.id == 7 || .user.id == 8) && .level == "error") && !(.tags[] == "k1")`, v.selection.text())
	on("id:").press("r").shows("61 of 601").selects(57)
	on("level").press("t").shows(`^ 48  78.7% ■+ "info"\n 12 .*"error"\n  1 .*null or missing`).press("j", "Enter").shows("12 of 601")
	on("id:").press("a").shows(`^ +user.id$`, `^ 57 7  +2026`)
	on("id:").press("a").shows(`^ 57 2026`)
}

func TestLargeRecord(t *testing.T) {
	testplan.From(t, testplan.CI)
	size := testplan.Count(1<<20, 16<<20, 16<<20) - 100
	text, numbers := strings.Repeat(`é\n`, size/8), strings.Repeat("1,", size/4)
	v := view(t, newFile(t, `{"text":"`+text+`END","list":[`+numbers+`2],"level":"warn","msg":"big"}`+"\n"))
	require.Less(t, len(v.window.rows[0].Data), rowBytes)
	v.shows("^0 WARN  big").enter("/end").shows(`END","list"`).press("y").shows("too large")
	v.press("Enter").shows(`^ +END$`).press("G", "k", "k", "Enter", "G").shows(fmt.Sprintf(`\[%d\]: 2$`, size/4))
	v.enter("?text:").press("Enter", "G").enter("?END").shows(`^ +END$`)
	require.Less(t, len(v.panel().lines), 30_000)
}

// FuzzRecord checks that an abridged record is valid and bounded, and that each path of the tree
// compiles to a filter.
func FuzzRecord(f *testing.F) {
	f.Add(`{ "a b" : [ 1 , {"\u001b":"\ud83d\ude00"} ] , "":{ }, "`+strings.Repeat("k", 99)+`":1e400 }`, uint8(0))
	f.Add(strings.Repeat("[", 300)+strings.Repeat("]", 300), uint8(100))
	f.Add(`["`+strings.Repeat(`é\"\u00e9`, 200)+`",`+strings.Repeat("9", 200)+`]`, uint8(255))
	f.Add(`text \`, uint8(9))
	f.Fuzz(func(t *testing.T, record string, room uint8) {
		tree := &tree{root: newTree([]byte(record))}
		require.NotEmpty(t, tree.layoutLines(1+int(room)))
		for _, n := range tree.nodes {
			if n.path != "" {
				_, err := query.CompileFilter("exists("+n.path+")", time.Time{})
				require.NoError(t, err)
			}
		}
		if value := jsonValue([]byte(record)); value != nil {
			short := abridge(nil, value, int(room))
			require.NoError(t, jsonl.CheckText(short), "%s", short)
			require.Less(t, len(short), 2*int(room)+200)
		}
	})
}

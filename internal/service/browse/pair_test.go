package browse

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// selected returns the offsets of the loaded rows.
func (v *viewer) selected() string {
	var names []string
	for _, r := range v.window.rows {
		names = append(names, r.name())
	}
	return strings.Join(names, " ")
}

func TestPairsAsRowsShowThem(t *testing.T) {
	v := view(t, newFile(t, `{"level":"info","http.method":"GET","user":"Ann \"A\" Lee","n":null}
{"level":"info","http":{"method":"GET"},"user agent":"a=b","n":"null","e":""}
{"level":"info","http.method":"PUT","!BADKEY":7,"tags":["a b", 1],"x-id":"7","e":{}}
{"level":"info","http":{"method":"\u001b[32mPUT\u001b[0m"},"x-id":7,"dir":"C:\\tmp","url":"\/a"}
`))
	v.Resize(200, 24)
	rows := v.screen()
	for text, want := range map[string]string{
		`http.method=GET`: "0 1", `http.method=PUT`: "2 3", `user="Ann \"A\" Lee"`: "0", `n=null`: "0 1", `user agent="a=b"`: "1", `e=""`: "1",
		`e={}`: "2", `!BADKEY=7`: "2", `tags=["a b",1]`: "2", `x-id=7`: "2 3", `dir="C:\\tmp" url=/a`: "3",
	} {
		require.Contains(t, rows, text)
		require.Equal(t, want, v.enter("&"+text).selected(), text)
		require.Equal(t, text, v.selection.text())
		require.NotRegexp(t, "notice|as text", v.screen())
		v.press("Esc")
	}
	require.Equal(t, "2", v.enter(`&tags[1]=1 x-id="7" put && .e`).selected())
	v.enter("&http.method=GET").press("c").shows(`--where '\(\."http\.method" == "GET" \|\| \.http\.method == "GET"\)'`)
}

func TestPairLearnsFromDistantRecords(t *testing.T) {
	first := `{"level":"info","a":{"b":{"c":0}}}` + "\n" + `{"level":"info","a":{"b.c":1}}` + "\n" + `{"level":"info","a":{"b":{"c":"\u001b[1m1\u001b[m"}}}` + "\n"
	v := view(t, newFile(t, first+logLines(0, 300)))
	require.Equal(t, "1 2", v.enter("&a.b.c=1").selected())
	require.NotRegexp(t, "notice|as text", v.screen())
}

func TestRowsDecodeEscapes(t *testing.T) {
	v := view(t, newFile(t, `{"id":1,"tags":["\u9000\u6b3e"],"a.b":"\u00e9"}`+"\n"+`{"id":2,"tags":["x\u202e"],"a":{"b":"\u00e9"}}`+"\n"))
	v.shows(`\["退款"\]`).shows(`\["x\\u202e"\]`)
	require.Equal(t, "0 1", v.enter("&a.b=é").selected())
	require.Equal(t, "0", v.enter(`&tags=["退款"]`).selected())
}

func TestDoubtfulPair(t *testing.T) {
	v := view(t, newFile(t, `{"level":"info","dir":"~/src"}`+"\n"))
	require.Equal(t, "0", v.enter("&dir=~/src").shows("may be a mistyped expression").selected())
}

func TestWordThatLooksLikeAnOperator(t *testing.T) {
	v := view(t, newFile(t, `{"msg":"could not connect: timeout"}`+"\n"+`{"msg":"level:error"}`+"\n"))
	require.Equal(t, "0", v.enter("&NOT timeout").shows("NOT is searched for as text").selected())
	require.Equal(t, "1", v.enter("&level:error").shows("write KEY=VALUE").selected())
}

func TestPairAsText(t *testing.T) {
	v := view(t, newFile(t, `{"level":"info","msg":"queued job=41","job":41,"try":1}
{"level":"info","msg":"started job=41.","try":1}
{"level":"info","msg":"job=410 job=41.5 subjob=41 a.job=41","a":{"job":41}}
{"level":"error","msg":"gave up\njob=\u001b[1m41\u001b[m try=2"}
plain job=41
`))
	v.enter("&job=41").shows("1 of 5  3 more as text")
	v.enter("&job=41 try=2").shows("0 of 5  1 more as text")
	v.enter("&job=41 && .try == 1").shows("1 of 5  1 more as text")
	v.enter("&job=41 started").shows("0 of 5  1 more as text")
	require.NotContains(t, v.enter(`&"job=41"`).shows("5 of 5").screen(), "as text")
}

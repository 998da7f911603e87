package help

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestWrap(t *testing.T) {
	require.Equal(t, "one\ntwo\nthree\n", Wrap("one\ntwo\nthree", 7))
	require.Equal(t, "one two\nthree four\n\n  a table that is long\nfive\n", Wrap("one two three four\n\n  a table that is long\nfive", 10))
}

func TestRoff(t *testing.T) {
	require.Equal(t, `\&.TH \e \-\-where \(aqx\(aq \[u00B5]s`, roff(`.TH \ --where 'x' µs`))
	require.Equal(t, "one\n\\&.two\n.PP\n.nf\n  a  table\n.fi\n.PP\n.nf\n  more\n.fi\n.PP\nthree\n.PP\n\\(aqfour\n",
		roffText("one\n.two\n\n  a  table\n\n  more\nthree\n\n\n'four\n"))
}

func TestMarkdown(t *testing.T) {
	require.Equal(t, `\- \<base> a\|b \\n \*x\* JLQ_SYNC --flag`, markdown(`- <base> a|b \n *x* JLQ_SYNC --flag`))
	require.Equal(t, "\none\n\n```text\na *\n  b\n```\n\ntwo\n", markdownText("one\n  a *\n    b\n\ntwo"))
}

func TestMarkdownDescribesSharedFlagsOnce(t *testing.T) {
	root := &cobra.Command{Use: "jlq"}
	for name, usage := range map[string]string{"a": "common text", "b": "common text", "c": "common text", "d": "own text"} {
		cmd := &cobra.Command{Use: name}
		cmd.Flags().BoolP("sample", "s", false, usage)
		root.AddCommand(cmd)
	}
	commands, shared, found := strings.Cut(Markdown(root), "\n## Shared flags\n")
	require.True(t, found)
	require.Equal(t, 3, strings.Count(commands, "(#shared-flags): `-s`/`--sample`\n"))
	require.Contains(t, commands, "| `-s, --sample` | own text |")
	require.NotContains(t, commands, "common text")
	require.Equal(t, 1, strings.Count(shared, "| `-s, --sample` | common text |"))
}

func TestTopicsFit(t *testing.T) {
	for _, topic := range Topics() {
		for line := range strings.SplitSeq(topic.Text, "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(line), MaxWidth, line)
		}
	}
}

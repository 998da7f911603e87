package filename

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// answers abbreviates what the callers of Classify decide about a name.
func answers(n Name) string {
	var out []byte
	for i, yes := range []bool{n.IsSegment(), n.Reserved(), n.BeforePartition(), n.InPartition(), n.Blank(0), n.Blank(1), n.InTopic(), n.BeforeTopic()} {
		if yes {
			out = append(out, "srpPebTt"[i])
		}
	}
	return string(out)
}

// corpus has a letter for each answer: segment, reserved, before a partition, deleted with
// a Partition, blank if empty, blank with content, deleted with a Topic, before a topic.
// "#" stands for a base offset.
var corpus = []struct {
	names, answers string
	kind           Kind
}{
	{"#.jsonl 09223372036854775807.jsonl", "srpPe", Records},
	{"#.jsonl.zst", "srpPe", Compressed},
	{"#.index", "srpPeb", Index},
	{"#.crc", "rpPeb", Checksums},
	{"#.search", "rpPeb", Search},
	{"#.hashes", "rPe", Hashes},
	{"#.tmp", "Peb", Conversion},
	{"#.torn-8 #.torn-8-1 #.jsonl.torn-8 #.unsaved-3 #.zst.bad #.zst.bad-2", "P", Quarantine},
	{"# #.records", "rP", Other},
	{"#.txt #.checkpoint #.jsonl.gz #.jsonl.index 09223372036854775808.jsonl 99999999999999999999.index #.jsonl.bak #.jsonl~ #.bad-x", "", Other},
	{"#.torn-8.bak #.torn- #.unsaved-3.fixed #.zst.bad.bak #.jsonl.bad #.jsonl.prev #.jsonl.lock #.notes.tmp", "", Other},
	{"#.hashes.tmp #.crc.tmp-1 #.jsonl.tmp audit.checkpoint.ahead-9 audit.checkpoint.ahead-9.tmp", "P", Other},
	{"#.index.tmp #.index.tmp-2 00000000000000000000.checkpoint.tmp audit.checkpoint.tmp audit.history.tmp-1", "Peb", Other},
	{"00000000000000000000.checkpoint audit.checkpoint audit.history", "rPeb", Other},
	{"audit.tiles1 audit.edge-300", "rPe", Other},
	{"audit.tiles1.tmp audit.edge-300.tmp-1", "Pe", Other},
	{"partition.json", "rpPeb", PartitionMeta},
	{"partition.json.unapplied", "rpPeb", Other},
	{"partition.json.unapplied.tmp partition.json.tmp partition.json.tmp-3 lock", "pPeb", Other},
	{"partition.json.bad partition.json.bad-2", "pP", Other},
	{"topic.json", "T", TopicMeta},
	{"topic.json.lock topic.json.tmp topic.json.tmp-1", "Tt", Other},
	{"jlq-config.json jlq-config.json.lock jlq-config.json.tmp-1", "T", Other},
	{"offsets.json.lock", "pTt", Other},
	{"offsets.json offsets.json.prev offsets.json.journal offsets.json.bad-1 offsets.json.tmp offsets.json.prev.tmp-1 groups dead", "pT", Other},
	{"lost+found partition.json.tmpl partition.json~ partition.jsonl offsets.json.bak offsets.json~ offsets.jsonl partition.json.prev offsets.json.bak.prev", "p", Other},
	{"app.jsonl app.jsonl.index 0.jsonl #0.jsonl #x #-1.jsonl +0000000000000000007.jsonl 99999999999999999999 .jsonl .tmp", "", Other},
	{"topic.jsonl topic.json.bak topic.json.prev topic.json.bad jlq-config.json.prev topic.json.tmpl jlq-config.json.bak config.json groups.txt dead.jsonl lock.tmp app.jsonl.torn-8", "", Other},
	{"audit.jsonl audit.tiles audit.tilesx audit.edge- audit.history.tmp5 audit.checkpoint.ahead-9.bak audit.frontier", "", Other},
}

func corpusNames(list string) []string {
	return strings.Fields(strings.ReplaceAll(list, "#", "00000000000000000007"))
}

func TestClassify(t *testing.T) {
	for _, c := range corpus {
		for _, name := range corpusNames(c.names) {
			n := Classify(name)
			require.Equal(t, c.answers, answers(n), name)
			require.Equal(t, c.kind, n.Kind, name)
			checkName(t, name)
		}
	}
	require.Zero(t, Classify(""))
}

func TestListsOfNames(t *testing.T) {
	require.Equal(t, corpusNames("#.jsonl #.jsonl.zst #.index #.crc #.search"), SegmentFiles(7))
	require.Equal(t, []string{"topic.json", "offsets.json.lock", "topic.json.lock"}, LastInTopic())
}

// checkName checks what must hold for any name.
func checkName(t *testing.T, name string) {
	n := Classify(name)
	require.False(t, n.InPartition() && n.InTopic(), name)
	require.True(t, !n.Reserved() || n.InPartition(), "%q is reserved but not deleted", name)
	require.True(t, !n.BeforeTopic() || n.Role == Transient, "a failed creation would remove %q", name)
	require.True(t, !n.Blank(1) || n.Blank(0), name)
	if n.HasBase {
		stem, _, _ := strings.Cut(name, ".")
		require.Equal(t, stem, fmt.Sprintf("%020d", n.Base))
		require.LessOrEqual(t, n.Base, uint64(math.MaxInt64))
	} else {
		require.Zero(t, n.Base, name)
		require.False(t, n.IsSegment(), name)
	}
	if !strings.ContainsAny(name, `/\:`) && Classify(IndexOf(name)).Kind == Index {
		require.True(t, n.Reserved(), "%q shares the index of a segment", name)
	}
	require.Zero(t, Classify("my-"+name), "a prefix makes any name the user's")
}

func TestClassifyProperties(t *testing.T) {
	rnd := testplan.Rand(t)
	for range testplan.Count(3000, 30_000, 300_000) {
		base := rnd.Uint64() >> (1 + rnd.IntN(63))
		for _, name := range SegmentFiles(base) {
			n := Classify(name)
			require.True(t, n.HasBase && n.Base == base && n.Owner == OfSegment && n.Order > 0, name)
		}
		name := ""
		if rnd.IntN(2) == 0 {
			name = string(AppendBase(nil, base<<rnd.IntN(2)))
		}
		for range rnd.IntN(4) {
			name += []string{table[rnd.IntN(len(table))].text, TempExt, TornInfix, "-", "1", "l"}[max(0, rnd.IntN(10)-4)]
		}
		checkName(t, name)
	}
}

func FuzzClassify(f *testing.F) {
	for _, c := range corpus {
		f.Add(corpusNames(c.names)[0])
	}
	f.Fuzz(checkName)
}

func TestBeside(t *testing.T) {
	for _, ext := range strings.Fields(`.index .index.tmp .search .search.tmp-1 .torn-7 .unsaved-3-1 .groups .dead
		.offsets.json .offsets.json.lock .offsets.json.prev .offsets.json.journal .offsets.json.tmp .offsets.json.bad-2`) {
		plain, _ := Beside("app.jsonl" + ext)
		require.Equal(t, "app.jsonl", plain, ext)
	}
	for _, name := range strings.Fields("app.jsonl app.jsonl.zst app.log.1 app.tmp app.index.log app.offsets.jsonl offsets.json .index") {
		plain, _ := Beside(name)
		require.Empty(t, plain, name)
	}
}

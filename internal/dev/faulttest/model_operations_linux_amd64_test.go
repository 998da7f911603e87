package faulttest

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"example.com/jlq/erase"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/mirror"
	"example.com/jlq/topic"
)

// operation is one kind of step of [TestOperationSequences].
type operation struct {
	name   string
	weight int
	run    func(*model)
}

var operations = []operation{
	{"append", 7, (*model).append},
	{"repeat", 3, (*model).repeat},
	{"roll", 2, func(m *model) { m.try("", "roll", m.log) }},
	{"compress", 3, func(m *model) { m.try("", "compress", pick(m, "--undo=false", "--undo=false", "--undo"), m.log) }},
	{"search index", 2, func(m *model) {
		m.try("", "index", "--search", pick(m, "--drop=false", "--drop=false", "--drop"), m.log)
	}},
	{"trim", 3, (*model).trim},
	{"config", 2, (*model).config},
	{"audit", 1, (*model).auditInit},
	{"accept", 2, (*model).accept},
	{"mirror", 3, (*model).copyToMirror},
	{"consume", 3, (*model).consume},
	{"repair", 2, (*model).damageAndRepair},
	{"erase", 3, (*model).erase},
	{"repair from a copy", 2, (*model).repairFromMirror},
	{"backup", 2, (*model).takeBackup},
	{"restore", 1, (*model).restore},
}

// firstTime is the timestamp of the record with serial number 0, in Unix seconds.
const firstTime = 1767225600

// signed adds the key of an audit log to a command.
func (m *model) signed(args ...string) []string {
	if m.audit {
		return append(args, "--signing-key", m.key)
	}
	return args
}

// maybeSigned is like signed, but leaves half of the commands without the key.
func (m *model) maybeSigned(args ...string) []string {
	return pick(m, args, m.signed(args...))
}

// dir returns the directory of a partition.
func (m *model) dir(partition int) string {
	if m.topic() {
		return filepath.Join(m.log, strconv.Itoa(partition))
	}
	return m.log
}

// recover opens each partition for writing, which decides the fate of the records that
// were sent but not acknowledged.
func (m *model) recover() {
	if !m.dirty {
		return
	}
	for i := range m.parts {
		m.must(m.signed("append", m.dir(i))...)
	}
	m.observe()
	for i := range m.parts {
		m.parts[i].sent = m.parts[i].sent[:m.parts[i].next]
	}
	m.dirty = false
}

// mayTrim allows a partition to start at offset, unless the consumer group needs an earlier record.
func (p *modelPartition) mayTrim(offset int) {
	if p.committed >= 0 {
		offset = min(offset, p.committed)
	}
	p.maxStart = max(p.maxStart, offset)
}

func (m *model) append() {
	if slices.ContainsFunc(m.parts, func(p modelPartition) bool { return len(p.sent) > p.next }) {
		m.recover()
	}
	args := []string{"append", "--ack", m.log, pick(m, "--shared", "--shared=false", "--shared=false")}
	if m.topic() {
		args = append(args, "--key", "key")
	}
	atomic, keyed := !m.topic() && m.rand.IntN(3) == 0, m.rand.IntN(5) < 2
	if atomic {
		args = append(args, "--atomic")
	}
	if keyed { // after a restore, this uses the keys of the lost records for others
		args = append(args, "--idempotency-key", strconv.Itoa(len(m.keyed)))
	}
	repeatArgs := slices.Clone(args)
	args = m.signed(args...)
	sync := "always"
	if !m.audit {
		sync = pick(m, "always", "always", "interval", "os")
		args = append(args, "--sync", sync)
	}
	if m.rand.IntN(2) == 0 {
		args = append(args, "--segment-records", pick(m, "40", "150"))
	}
	var batch []entry
	var input strings.Builder
	for range 1 + m.rand.IntN(pick(m, 5, 100, 400)) {
		key := strconv.Itoa(m.rand.IntN(20))
		e := entry{serial: m.serial, partition: topic.PartitionOf([]byte(key), len(m.parts)), level: pick(m, "info", "info", "warn", "error")}
		p := &m.parts[e.partition]
		e.offset = len(p.sent)
		e.line = fmt.Sprintf(`{"ts":%d,"level":%q,"id":"r%d","key":%q,"msg":%q}`+"\n", firstTime+e.serial, e.level, e.serial, key, e.secret()+strings.Repeat("x", m.rand.IntN(400)))
		p.sent, batch = append(p.sent, e), append(batch, e)
		input.WriteString(e.line)
		m.serial++
	}
	stdout, finished := m.try(input.String(), args...)
	if keyed {
		for !finished {
			stdout, finished = m.try(input.String(), args...)
		}
		m.keyed = append(m.keyed, keyedAppend{repeatArgs, input.String(), stdout})
	}
	acks := strings.Fields(stdout)
	if finished {
		require.Len(m, acks, len(batch))
		require.NotContains(m, acks, "-")
	}
	for i, ack := range acks {
		if ack != "-" {
			p, offset := m.parseID(ack)
			require.Equal(m, []int{batch[i].partition, batch[i].offset}, []int{p, offset}, "acknowledgement %d", i)
			m.parts[p].next = offset + 1
		}
	}
	m.mayRetain()
	if atomic && !finished {
		m.recover()
		require.Contains(m, []int{0, len(batch)}, m.parts[0].next-batch[0].offset, "a part of an atomic batch is stored")
	}
	// The other modes acknowledge a record before they publish it, so it may need recovery.
	if !finished && sync != "always" {
		for i, stat := range m.stat(m.log) {
			if stat.Next < m.parts[i].next {
				m.recover()
			}
		}
	}
}

// mayRetain allows what the stored retention lets a writer trim.
func (m *model) mayRetain() {
	for i := range m.parts {
		if m.keep > 0 {
			m.parts[i].mayTrim(len(m.parts[i].sent) - m.keep)
		}
	}
}

// repeat runs an earlier append with a key again. It must store nothing, and print the same offsets.
func (m *model) repeat() {
	if len(m.keyed) == 0 {
		return
	}
	earlier := pick(m, m.keyed...)
	if acks, finished := m.try(earlier.input, m.signed(earlier.args...)...); finished {
		require.Equal(m, earlier.acks, acks)
	}
	m.mayRetain()
}

func (m *model) trim() {
	keep := m.rand.IntN(pick(m, 1, 100, 400))
	before := m.stat(m.log)
	dirty := m.dirty
	_, finished := m.try("", m.maybeSigned("trim", "--keep-records", strconv.Itoa(keep), "--fail-on-warning=false", "--execute", m.log)...)
	for i := range m.parts {
		p := &m.parts[i]
		p.mayTrim(len(p.sent) - keep)
		for _, s := range before[i].Segments {
			if finished && !dirty && s.Base <= p.maxStart {
				p.start = max(p.start, s.Base) // every segment before this one must be gone
			}
		}
	}
}

func (m *model) config() {
	switch m.rand.IntN(5) {
	case 0:
		keep := pick(m, 150, 300)
		if _, finished := m.try("", m.signed("config", "--keep-records", strconv.Itoa(keep), m.log)...); finished || m.keep == 0 || keep < m.keep {
			m.keep = keep
		}
	case 1:
		if _, finished := m.try("", "config", "--reset", m.log); finished {
			m.keep = 0
		}
	default:
		m.try("", "config", pick(m, "--compress", "--search-index", "--segment-records=60", "--segment-bytes=20K"), m.log)
	}
}

func (m *model) auditInit() {
	if m.audit {
		return
	}
	m.finish("audit", "init", "--signing-key", m.key, m.log)
	m.audit = true
	// A mirror that starts before the signed records cannot become an audit log.
	if slices.ContainsFunc(m.parts, func(p modelPartition) bool { return p.start > 0 }) {
		m.dropMirror()
	}
}

// accept signs whatever the earlier steps did without the key. The log must then verify strictly.
func (m *model) accept() {
	if !m.audit {
		return
	}
	m.recover()
	args := m.signed("audit", "accept", "--execute", m.log)
	if _, finished := m.try("", args...); !finished {
		m.read(args...)
	}
	m.must("verify", "--public-key", m.key+".pub", m.log)
}

func (m *model) dropMirror() {
	require.NoError(m, os.RemoveAll(m.mirror))
	m.copied, m.bucket = nil, ""
}

// updateMirror copies the new records to the mirror.
func (m *model) updateMirror(flags ...string) {
	for i, next := range m.copied {
		if m.parts[i].start > next { // the mirror may have missed records for good
			m.dropMirror()
			break
		}
	}
	dirty := m.dirty
	// The model expects trims that wait for no mirror, and restores that take groups back or lose them.
	m.finish(append([]string{"mirror", "--no-hold", "--groups=false", m.log, m.mirror}, flags...)...)
	m.dirty = dirty // only the mirror was interrupted
	m.copied, m.copiedAudit = nil, m.audit
	for i := range m.parts {
		var next int
		_, err := fmt.Sscan(m.read("count", "--next", m.dir(i)), &next)
		require.NoError(m, err)
		m.copied = append(m.copied, next)
	}
}

// finish runs a command that may meet a fault, and repeats it if it did.
func (m *model) finish(args ...string) {
	m.Helper()
	if _, finished := m.try("", args...); !finished {
		m.must(args...)
	}
}

func (m *model) copyToMirror() {
	m.updateMirror("--erasures")
	found := m.offsets(m.read("cat", "--ids", m.mirror))
	for i, stat := range m.stat(m.mirror) {
		require.LessOrEqual(m, stat.Start, m.parts[i].start)
		require.Equal(m, m.copied[i], stat.Next)
		require.Len(m, found[i], stat.Next-stat.Start)
	}
	m.verify(m.mirror)
	m.must("mirror", "--check", "--groups=false", m.log, m.mirror)

	// A copy in object storage would hold back the retention of its source, so that is the mirror.
	if m.bucket == "" {
		_, m.bucket = archivetest.New(m)
	}
	_, err := mirror.Copy(m.Context(), m.mirror, m.bucket+"/log", &mirror.Options{NoErasures: true})
	require.NoError(m, err)
	report, err := mirror.Check(m.Context(), m.mirror, m.bucket+"/log", nil)
	require.NoError(m, err)
	for _, f := range report.Findings { // A bucket cannot apply an erasure.
		require.True(m, f.Verdict == mirror.Identical || f.Reason == "erased only in the source", "%+v", report)
	}
}

func (m *model) consume() {
	limit := m.rand.IntN(pick(m, 10, 500))
	dirty := m.dirty
	stdout, finished := m.try("", "consume", "-g", "workers", "--max-attempts=-1", "--ids", "-n", strconv.Itoa(limit), m.log)
	m.dirty = dirty // a consumer does not write to the log
	delivered, waiting := m.offsets(stdout), 0

	shown, stderr, code := runJLQ(m, "", "group", "show", "--json", m.log, "workers")
	if code != 0 {
		require.False(m, finished || m.parts[0].committed >= 0, "the group is gone: %s", stderr)
		return
	}
	for i, line := range slices.Collect(strings.Lines(shown)) {
		var lag struct{ Committed int }
		require.NoError(m, json.Unmarshal([]byte(line), &lag))
		p := &m.parts[i]
		from := max(p.committed, p.start)
		if len(delivered[i]) > 0 {
			require.GreaterOrEqual(m, delivered[i][0], from, "the first record of partition %d", i)
			require.Zero(m, p.kept(from, delivered[i][0]), "the first record of partition %d", i)
		}
		require.GreaterOrEqual(m, lag.Committed, p.committed)
		require.LessOrEqual(m, p.kept(from, lag.Committed), len(delivered[i]), "partition %d committed a record that was not delivered", i)
		if finished {
			require.Equal(m, len(delivered[i]), p.kept(from, lag.Committed))
		}
		waiting += p.kept(from, p.next)
		p.committed = lag.Committed
	}
	if finished {
		require.Len(m, slices.Concat(delivered...), min(limit, waiting))
	}
}

// damageAndRepair removes or overwrites a file that can be derived from the records.
func (m *model) damageAndRepair() {
	m.recover()
	files, err := filepath.Glob(filepath.Join(m.dir(m.rand.IntN(len(m.parts))), pick(m, "*.index", "*.crc", "*.search", "*.hashes")))
	require.NoError(m, err)
	if len(files) > 0 {
		file := pick(m, files...)
		data, err := os.ReadFile(file)
		require.NoError(m, err)
		if m.rand.IntN(2) == 0 || len(data) == 0 {
			m.history = append(m.history, "rm "+file)
			require.NoError(m, os.Remove(file))
		} else {
			at := m.rand.IntN(len(data))
			m.history = append(m.history, fmt.Sprintf("# invert byte %d of %s", at, file))
			data[at] ^= 0xff
			require.NoError(m, os.WriteFile(file, data, 0))
		}
	}
	m.finish("repair", "--execute", m.log)
}

// secret returns a text that only this record has.
func (e entry) secret() string { return fmt.Sprintf("<secret %d>", e.serial) }

// erase erases a record, or masks a text in it. Half of the time, it is the last record before a saved position.
func (m *model) erase() {
	m.recover()
	intact := slices.DeleteFunc(m.records(), func(e entry) bool { return !strings.Contains(e.line, e.secret()) })
	if len(intact) == 0 {
		return
	}
	e := pick(m, pick(m, intact...), intact[len(intact)-1])
	args := pick(m, []string{m.id(e)}, []string{"--where", fmt.Sprintf(`.id == "r%d"`, e.serial)})
	line := strings.Repeat(" ", len(e.line)-1) + "\n"
	masked := !m.audit && m.rand.IntN(3) == 0
	if masked {
		args = []string{"--text", e.secret()}
		line = strings.Replace(e.line, e.secret(), strings.Repeat("*", len(e.secret())), 1)
	}
	args = m.signed(append([]string{"erase", "--execute", "--json", m.log}, args...)...)
	stdout, finished := m.try("", args...)
	if !finished {
		var stderr string
		var code int
		stdout, stderr, code = runJLQ(m, "", args...)
		require.Contains(m, []int{0, 1}, code, "jlq %v: %s", args, stderr) // nothing may be left to erase
	}
	var report erase.Report
	require.NoError(m, json.Unmarshal([]byte(stdout), &report), "jlq %v: %s", args, stdout)
	m.parts[e.partition].sent[e.offset].line = line

	for path, data := range m.files(m.log) {
		// A damaged copy can look like another record, so erase may name its quarantine file instead of blanking it.
		if !masked && slices.Contains(report.Unreached, erase.Unreached{Kind: erase.KindQuarantine, Name: path}) {
			require.NotContains(m, string(data), strings.TrimSpace(e.line), path)
		} else {
			require.NotContains(m, string(data), e.secret(), path)
		}
	}
	// The bucket cannot follow an erasure. Neither can the backup, which keeps the other form of a compressed segment.
	m.bucket, m.saved = "", nil
	require.NoError(m, os.RemoveAll(m.backup))
}

// files returns the content of each file beneath dir.
func (m *model) files(dir string) map[string][]byte {
	found := map[string][]byte{}
	require.NoError(m, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			found[path], err = os.ReadFile(path)
		}
		return err
	}))
	return found
}

// repairFromMirror damages a segment's records, and restores them from the mirror, which may lack some erasures.
func (m *model) repairFromMirror() {
	m.recover()
	// The first checkpoint signs the result of earlier erasures, so a mirror cannot get it without them.
	m.updateMirror(fmt.Sprint("--erasures=", m.audit && !m.copiedAudit))
	partition := m.rand.IntN(len(m.parts))
	stat := m.stat(m.log)[partition]
	base := pick(m, stat.Segments...).Base
	if base == stat.Next {
		return
	}
	files, err := filepath.Glob(filepath.Join(m.dir(partition), fmt.Sprintf("%020d.jsonl*", base)))
	require.NoError(m, err)
	data, err := os.ReadFile(files[0])
	require.NoError(m, err)
	switch at := m.rand.IntN(len(data)); m.rand.IntN(3) {
	case 0:
		m.history = append(m.history, "rm "+files[0])
		require.NoError(m, os.Remove(files[0]))
	case 1:
		m.history = append(m.history, fmt.Sprintf("truncate -s %d %s", at, files[0]))
		require.NoError(m, os.Truncate(files[0], int64(at)))
	default:
		m.history = append(m.history, fmt.Sprintf("# invert byte %d of %s", at, files[0]))
		data[at] ^= 0xff
		require.NoError(m, os.WriteFile(files[0], data, 0))
		// A backup keeps both forms of a segment that was compressed meanwhile. If they differ, the user must choose.
		if slices.Contains(files, files[0]+".zst") {
			_, stderr, code := runJLQ(m, "", "repair", "--execute", "--from", m.mirror, m.log)
			require.Equal(m, 4, code, stderr)
			require.Contains(m, stderr, "move the wrong one out of the directory")
			m.history = append(m.history, "rm "+files[0])
			require.NoError(m, os.Remove(files[0]))
		}
	}
	m.finish("repair", "--execute", "--from", m.mirror, m.log)
}

// copyOver copies a tree as rsync -a does without --delete.
func (m *model) copyOver(from, to string) {
	m.history = append(m.history, fmt.Sprintf("rsync -a %s/ %s", from, to))
	require.NoError(m, filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := to + strings.TrimPrefix(path, from)
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		info, err := d.Info()
		require.NoError(m, err)
		data, err := os.ReadFile(path)
		require.NoError(m, err)
		require.NoError(m, os.WriteFile(target, data, 0o600))
		return os.Chtimes(target, info.ModTime(), info.ModTime())
	}))
}

func (m *model) takeBackup() {
	m.copyOver(m.log, m.backup)
	saved := m.clone()
	// The backup keeps settings that were removed from the log.
	if m.saved != nil && m.saved.keep > 0 && (m.keep == 0 || m.saved.keep < m.keep) {
		saved.keep = m.saved.keep
	}
	m.saved = saved
}

func (m *model) restore() {
	if m.saved == nil {
		return
	}
	m.dropMirror() // it may be ahead
	require.NoError(m, os.RemoveAll(m.log))
	m.copyOver(m.backup, m.log)
	m.logState = *m.saved.clone()
	m.must("repair", "--execute", m.log)
}

package faulttest

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

const serviceUID, serviceGID, readersGID = 61001, 61002, 61003

// sharedLogs creates a partition, a topic and a plain file that belong to a
// service and are readable by another group. Their directory belongs to root.
// The returned function runs a script there, as root if user is nil.
func sharedLogs(t *testing.T) (dir string, run func(user *syscall.Credential, script string) string) {
	needsRoot(t)
	bin := t.TempDir()
	dir = t.TempDir()
	copyFile(t, jlq(t), filepath.Join(bin, "jlq"))
	for _, name := range []string{filepath.Dir(dir), bin, filepath.Join(bin, "jlq")} {
		require.NoError(t, os.Chmod(name, 0o755))
	}
	require.NoError(t, os.Chmod(dir, 0o777))
	run = func(user *syscall.Credential, script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + bin + ":/usr/bin:/bin"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", script, out)
		return string(out)
	}
	run(nil, fmt.Sprintf(`jlq topic create t --partitions 1
		for log in p t f.jsonl; do seq 3 | jlq append $log; done
		chown -R %d:%d *; chmod -R g+rX *`, serviceUID, readersGID))
	return dir, run
}

func TestOwnerGroupAndModeKept(t *testing.T) {
	testplan.From(t, testplan.CI)
	steps := []string{
		`for log in p t f.jsonl; do echo 4 | jlq append $log; done`,
		`printf '{"torn' >>p/00000000000000000000.jsonl; echo 5 | jlq append p; ls p/*.torn-*`,
		`rm p/*.index; echo 6 | jlq append p`,
		`rm p/partition.json; echo 7 | jlq append p`,
		`rm p/partition.json.id; jlq append p </dev/null`,
		`rm f.jsonl.index; jlq index f.jsonl`,
		`rm p/*.index; jlq repair --execute p`,
		`printf x | dd of=p/00000000000000000000.jsonl conv=notrunc; jlq repair --accept-edits --execute p`,
		`jlq roll p; echo 8 | jlq append p`,
		`rm t/topic.json.lock; jlq topic add-partition t`,
		`for log in p t f.jsonl; do jlq consume -g ok $log; done`,
		// Member and claim files exist only while a consumer runs.
		`jlq consume -g live -n 1 --exec 'cp -a p/groups/live snapshot' p; ls snapshot/members/*`,
		`for log in p t f.jsonl; do
			jlq consume -g bad --max-attempts 1 --exec false $log || test $? = 4
			jlq dead redrive $log -g bad --all
		done; ls p/dead/bad/0 t/dead/bad/0 f.jsonl.dead/bad/0`,
	}
	for name, user := range map[string]*syscall.Credential{
		"root":    nil,
		"service": {Uid: serviceUID, Gid: serviceGID, Groups: []uint32{readersGID}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, run := sharedLogs(t)
			for _, step := range steps {
				run(user, "umask 777; "+step)
				require.Empty(t, run(nil, fmt.Sprintf(
					`find . -mindepth 1 ! \( -uid %d -gid %d \( -type f -perm 640 -o -type d -perm 750 \) \) -ls`,
					serviceUID, readersGID)), "in %s after %s", dir, step)
			}
		})
	}
}

// A writer outside the log's group must not pass that group's access to its own.
func TestWriterOutsideGroup(t *testing.T) {
	dir, run := sharedLogs(t)
	outsider := &syscall.Credential{Uid: serviceUID, Gid: serviceGID}
	requireAccess := func(name string, gid uint32, mode fs.FileMode) {
		t.Helper()
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, gid, info.Sys().(*syscall.Stat_t).Gid)
		require.Equal(t, mode, info.Mode())
	}
	require.Contains(t, run(outsider, `echo 4 | jlq append p; jlq roll p`), "cannot keep group")
	requireAccess("p/00000000000000000004.jsonl", serviceGID, 0o600)

	run(nil, `chmod g+s t/0`)
	require.NotContains(t, run(outsider, `echo 4 | jlq append t; jlq roll t/0`), "cannot keep group")
	requireAccess("t/0/00000000000000000004.jsonl", readersGID, 0o640)
}

func TestPrivateLogInPublicDirectory(t *testing.T) {
	_, run := sharedLogs(t)
	run(nil, `mkdir -m 755 private; echo 1 | jlq append private
		jlq consume -g bad --max-attempts 1 --exec false private || test $? = 4; ls private/dead/bad/0`)
	require.Empty(t, run(nil, `find private -mindepth 1 -perm /077`))
}

// An erasure by another member of the log's group completes, or changes nothing.
func TestEraseByGroupMember(t *testing.T) {
	testplan.From(t, testplan.CI)
	_, run := sharedLogs(t)
	owner := &syscall.Credential{Uid: serviceUID, Gid: readersGID}
	member := &syscall.Credential{Uid: serviceUID + 1, Gid: serviceGID, Groups: []uint32{readersGID}}
	run(owner, `seq -f '"secret%g"' 3 | jlq append --mode 0660 --segment-records 2 log
		jlq compress log
		echo '"secret4"' | jlq append log; jlq roll log; echo '"secret5"' | jlq append log
		for torn in 1 2; do printf '"secret%s' $torn >>log/00000000000000000004.jsonl; jlq append log </dev/null; done
		jlq consume -g bad --max-attempts 1 --exec false log || test $? = 4
		touch -d @1000000000 log/*.jsonl*
		jlq index --search log`)

	const state = `find copy -type f | sort | xargs cksum`
	for _, change := range []string{"g-w copy/*2.jsonl", "g-w copy/*2.crc", "g-w copy/*.torn-*-1", "g-w copy/dead/bad/0/*.jsonl", "g-w copy/dead/bad/0", "g-w copy", "+t copy"} {
		before := run(owner, "rm -rf copy; cp -a log copy; chmod "+change+"; "+state)
		require.Contains(t, run(member, `! jlq erase --text secret --execute copy`), "run as the owner", change)
		require.Equal(t, before, run(owner, state), change)
	}

	require.Empty(t, run(member, `jlq erase --text secret --execute log >/dev/null`))
	require.Equal(t, "1000000001\n1000000001\n", run(owner, `stat -c %Y log/*0.jsonl.zst log/*2.jsonl`))
	require.NotContains(t, run(owner, `jlq verify log; echo 1 | jlq append log; jlq cat log; find log -type f | xargs cat`), "secret")
}

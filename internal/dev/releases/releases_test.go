// Package releases checks that the data of every release opens, whole, with the working tree. It has tests only.
//
//	TESTPLAN=ci go test ./internal/dev/releases
//
// testdata/releases/VERSION holds what the binary of that release wrote, in one directory for each kind of data.
// Never edit or regenerate those files. To add a release, on Unix and with nats-server and minio in PATH:
//
//	go test ./internal/dev/releases -run TestWriteRelease -release 0.12.0 -binary /path/to/jlq
//
// Each kind has a function that writes it, and one that verifies, reads and continues it. The second must
// pass on the data of all releases, so guard any change to the first with [site.since] and the next version.
package releases

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/semver"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/internal/dev/s3test"
	"example.com/jlq/internal/dev/testplan"
)

var (
	releaseFlag = flag.String("release", "", "let TestWriteRelease write the data of this `version`, such as 0.12.0")
	binaryFlag  = flag.String("binary", "", "the absolute `path` of that release's jlq")
)

// kind is one directory of a release's data.
type kind struct {
	name  string
	since string // the first release that has it
	write func(*site)
	check func(*site)
}

var kinds = []kind{
	{"plain", "0.1.0", writePlain, checkPlain},
	{"rolled", "0.1.0", writeRolled, checkRolled},
	{"repaired", "0.1.0", writeRepaired, checkRepaired},
	{"keys", "0.4.0", writeKeys, checkKeys},
	{"erased", "0.5.0", writeErased, checkErased},
	{"search", "0.2.0", writeSearch, checkSearch},
	{"topic", "0.1.0", writeTopic, checkTopic},
	{"groups", "0.1.0", writeGroups, checkGroups},
	{"ordered", "0.12.0", writeOrdered, checkOrdered},
	{"unjudged", "0.12.0", writeUnjudged, checkUnjudged},
	{"cursors", "0.4.0", writeCursors, checkCursors},
	{"audit", "0.2.0", writeAudit, checkAudit},
	{"adopted", "0.2.0", writeAdopted, checkAdopted},
	{"backup", "0.2.0", writeBackup, checkBackup},
	{"bucket", "0.3.0", writeBucket, checkBucket},
	{"cluster", "0.2.0", writeCluster, checkCluster},
}

// kindsOf returns the kinds of data that a release has.
func kindsOf(version string) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !atLeast(version, k.since) })
}

func atLeast(version, other string) bool { return semver.Compare("v"+version, "v"+other) >= 0 }

func TestMain(m *testing.M) { os.Exit(s3test.Main(m)) }

// TestStoredData checks all data of all releases from level ci on. The default level omits the kinds that need
// a server, and picks one release for each of the others.
func TestStoredData(t *testing.T) {
	testplan.SkipRace(t) // All the work is done by a binary that has no race detector.
	root := testplan.Path("testdata/releases")
	releases, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			var versions []string
			for _, release := range releases {
				if release.IsDir() && atLeast(release.Name(), k.since) {
					versions = append(versions, release.Name())
				}
			}
			if len(versions) == 0 {
				require.NotEmpty(t, releases)
				t.Skipf("release %s has stored no data yet, so only TestWriteRelease checks this kind", k.since)
			}
			for _, version := range testplan.Sample(t, versions, 1, testplan.All) {
				t.Run(version, func(t *testing.T) {
					t.Parallel()
					s := newSite(t, jlqtest.Binary(t), version)
					s.load(filepath.Join(root, version, k.name))
					k.check(s)
				})
			}
		})
	}
}

// TestWriteRelease writes the directory of a new release. Without flags, it lets the working tree write
// a temporary one, so that a change which breaks this step is found before the day of the release.
func TestWriteRelease(t *testing.T) {
	testplan.From(t, testplan.CI)
	testplan.SkipRace(t)
	testplan.NeedUnix(t, "a consumer's command kills it with a signal")
	version, binary := *releaseFlag, *binaryFlag
	target := testplan.Path("testdata/releases/" + version)
	rehearsal := version == "" && binary == ""
	if rehearsal {
		version, binary = "999.0.0", jlqtest.Binary(t)
	} else {
		require.True(t, semver.Canonical("v"+version) == "v"+version, "-release needs a version such as 0.12.0")
		require.True(t, filepath.IsAbs(binary), "-binary needs the absolute path of the release's jlq")
		require.NoDirExists(t, target, "the data of a release is never written again")
	}

	staged := t.TempDir()
	var unfinished []string
	for _, k := range kindsOf(version) {
		finished := false
		t.Run(k.name, func(t *testing.T) {
			s := newSite(t, binary, version)
			k.write(s)
			s.save(filepath.Join(staged, k.name))

			s = newSite(t, jlqtest.Binary(t), version)
			s.load(filepath.Join(staged, k.name))
			k.check(s)
			finished = true
		})
		if !finished {
			unfinished = append(unfinished, k.name)
		}
	}
	if !rehearsal {
		require.Empty(t, unfinished, "nothing is written, because these kinds failed or were skipped; -v says why")
		require.NoError(t, os.CopyFS(target, os.DirFS(staged)))
	}
}

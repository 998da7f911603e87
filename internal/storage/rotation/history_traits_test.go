package rotation_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// logTraits are the dimensions in which generated histories differ. They stay the same throughout a history.
type logTraits struct {
	content     logContent
	fileBytes   int  // the least size of a file that has records; above 1 KiB and 64 KiB, jlq compares only a part
	timestamps  bool // records have timestamps
	naming      logNaming
	oldDir      string // where rotated files go, if they leave the directory of the log
	compression logCompression
	keep        int // the number of files that a rotation leaves, with the current one
	edit        logEdit

	transfer     logTransfer
	dropsTimes   bool // a transferred file gets the time of its arrival
	interruption transferInterruption

	earlierFiles int    // the number of rotated files at the first run
	fromEnd      bool   // the first run skips all that exists
	wildcard     string // selects the names in each directory; if it is empty, the job has --recursive
	follows      bool   // the job is a follower
	cursorless   bool   // the follower has no cursor file
}

// logContent says how much the files of a log have in common.
type logContent string

const (
	uniqueLines      logContent = "unique lines"
	commonPrefix     logContent = "common prefix"     // all lines share their first 1.5 KB
	bannerFirst      logContent = "banner"            // all files begin with the same lines
	cumulativeExport logContent = "cumulative export" // each file begins with all of the one before it
	equalFiles       logContent = "equal files"
)

// logNaming says what a rotation does with names.
type logNaming string

const (
	shifted      logNaming = "shifted"       // app.log becomes app.log.1, and then app.log.2
	copyTruncate logNaming = "copytruncate"  // the same, but app.log is copied and truncated
	dateExt      logNaming = "dateext"       // app.log becomes app.log-20260301
	shiftedInfix logNaming = "shifted infix" // app-0.log becomes app-1.log
	dated        logNaming = "dated"         // app-2026-03-02.log follows app-2026-03-01.log
	upward       logNaming = "upward"        // app-2.log follows app-1.log
	weekday      logNaming = "weekday"       // app-Mon.log follows app-Sun.log, and is truncated a week later
)

// logCompression says when a rotated file is compressed.
type logCompression string

const (
	uncompressed      logCompression = ""
	compressedAtOnce  logCompression = "at once"
	compressedLater   logCompression = "at the next rotation"
	compressedNewTime logCompression = "at once, with a new time"
)

// logEdit says how one line is changed by sed -i, once in a history. A value that starts with a dot is the suffix of a backup.
type logEdit string

const (
	unedited      logEdit = ""
	withoutBackup logEdit = "without a backup"
	plainBackup   logEdit = ".bak"
	datedBackup   logEdit = ".20260401"
)

// logTransfer says how the files reach the job.
type logTransfer string

const (
	inPlace     logTransfer = ""
	rsync       logTransfer = "rsync"
	rsyncDelete logTransfer = "rsync --delete"
)

// transferInterruption says when the job runs in the middle of a transfer.
type transferInterruption string

const (
	uninterrupted  transferInterruption = ""
	atRandom       transferInterruption = "at random"
	afterFirstFile transferInterruption = "after the first file" // That is app.log, which thus arrives before app.log.1.
)

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// percent is true in n of 100 cases.
func percent(r *rand.Rand, n int) bool { return r.IntN(100) < n }

// randomTraits returns the traits of a cron job's history. It leaves out the combinations that no reader could decide.
func randomTraits(r *rand.Rand) logTraits {
	traits := logTraits{
		content:     oneOf(r, uniqueLines, uniqueLines, commonPrefix, commonPrefix, bannerFirst, bannerFirst, cumulativeExport, equalFiles),
		fileBytes:   oneOf(r, 0, 0, 6000, 70000),
		timestamps:  percent(r, 60),
		naming:      oneOf(r, shifted, shifted, copyTruncate, dateExt, shiftedInfix, dated, upward, weekday),
		compression: oneOf(r, uncompressed, uncompressed, compressedAtOnce, compressedLater, compressedNewTime),
		keep:        2 + r.IntN(4),
		transfer:    oneOf(r, inPlace, inPlace, rsync, rsyncDelete),
		wildcard:    oneOf(r, "*.log", "app*", ""),
	}
	// Under a name that is used again, an equal or cumulative file looks like the old one.
	switch traits.content {
	case equalFiles:
		traits.naming = dated
	case cumulativeExport:
		traits.naming = oneOf(r, dated, dated, upward)
	}
	if traits.naming == weekday {
		traits.compression = uncompressed
		traits.keep = oneOf(r, traits.keep, 7)
	}
	// If the export app-3.log is edited and then continued in app-4.log, the numbers seem to have shifted.
	numberedExport := traits.content == cumulativeExport && traits.naming == upward
	if traits.content != equalFiles && !numberedExport && percent(r, 33) {
		traits.edit = oneOf(r, withoutBackup, plainBackup, datedBackup)
	}
	if traits.transfer != inPlace {
		traits.dropsTimes = percent(r, 20)
		traits.interruption = oneOf(r, uninterrupted, uninterrupted, atRandom, atRandom, afterFirstFile)
	}
	// A job whose wildcard misses the other directory cannot reach the rotated files.
	if slices.Contains([]logNaming{shifted, copyTruncate, dateExt}, traits.naming) && traits.wildcard != "*.log" && percent(r, 30) {
		traits.oldDir = oneOf(r, nestedOldDir, siblingOldDir)
	}
	if percent(r, 67) {
		traits.earlierFiles = 1 + r.IntN(5)
		traits.fromEnd = percent(r, 50)
	}
	return traits
}

// randomFollowerTraits returns the traits of a follower's history. One wildcard selects all of its files, so that
// the same listing finds them and the marks that show the follower's progress.
func randomFollowerTraits(r *rand.Rand) logTraits {
	traits := randomTraits(r)
	traits.follows = true
	traits.cursorless = percent(r, 50)
	if traits.wildcard == "" {
		traits.wildcard = "app*"
	}
	if traits.oldDir != "" {
		traits.oldDir = siblingOldDir
	}
	return traits
}

// The directories of a log, below the root of the server or of the job.
const (
	logDir        = "app/"
	nestedOldDir  = "app/old/"
	siblingOldDir = "archive/"
)

// renames reports whether the current file always has the same name.
func (n logNaming) renames() bool { return n != dated && n != upward && n != weekday }

// reusesNames reports whether a name can belong to different files in turn.
func (n logNaming) reusesNames() bool { return n != dated && n != upward }

// name returns the name that the file of a day has on a later day, or on the same one.
func (n logNaming) name(day, today int) string {
	date, age := time.Unix(epoch, 0).UTC().AddDate(0, 0, day), today-day
	switch {
	case n == dated:
		return date.Format("app-2006-01-02.log")
	case n == weekday:
		return date.Format("app-Mon.log")
	case n == upward:
		return fmt.Sprintf("app-%d.log", day+1)
	case n == shiftedInfix:
		return fmt.Sprintf("app-%d.log", age)
	case age == 0:
		return "app.log"
	case n == dateExt:
		return date.Format("app.log-20060102")
	}
	return fmt.Sprintf("app.log.%d", age)
}

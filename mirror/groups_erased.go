package mirror

import (
	"fmt"
	"maps"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// outdated reports whether have, the copy of the dead letters want, is to be updated.
func (j *job) outdated(want, have deadState) bool {
	return !sameLetters(want, have) || j.Erasures && (len(have.unerased(want)) > 0 || have.erased.Pending() != nil)
}

// unerased returns the erasures of the dead letters want that their copy d lacks.
func (d deadState) unerased(want deadState) []erasure.Entry {
	return erasure.NewList(d.erased.Unlisted(want.erased.Within(d.start, d.next))).Entries()
}

// warnErased warns of dead letters of the named group that were deleted or erased in the source but remain in the
// copy. A mirror never deletes them itself, but a user who deletes a dead letter may need its record erased everywhere.
func (j *job) warnErased(source, dest *snapshot, name string) {
	copied := dest.groups[name]
	for _, number := range slices.Sorted(maps.Keys(copied.dead)) {
		have := copied.dead[number]
		want, exists := source.groups[name].dead[number]
		if exists && !j.Erasures {
			letters := j.child(want.at, have.at)
			letters.lettersOf = j
			letters.warnOfErasures(have.at, have.unerased(want))
		}
		if !exists {
			if copied.entries != nil && !replaceable(source, dest, offsetsItem(name), offsetsDigest(copied.entries)) {
				continue // a consumer of the copy may have written these dead letters
			}
			want.start, want.next = have.next, have.next
		}
		end := min(want.start, have.next)
		if end <= have.start || have.next > want.next {
			continue
		}
		path := human.ShellPath(have.at.String())
		remedy := fmt.Sprintf("run: jlq trim --before %d --execute %s", end, path)
		if want.next > want.start && have.at.Can(store.Segments) { // a trim drops only whole segments
			remedy = "stop the mirror, remove that directory, and start the mirror again"
		}
		n := notice.Newf(notice.DeadLettersKept, have.at.String(), "the copy keeps %s that the source has deleted; to erase the records there too, %s",
			human.Count(end-have.start, "dead letter"), remedy)
		if _, repeated := j.warned.LoadOrStore(n.Error(), true); !repeated {
			notice.Log(j.Logger, n)
		}
	}
}

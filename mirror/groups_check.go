package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/mirrorfile"
)

// groups compares the groups, dead letters and settings of both logs.
func (c *checker) groups(ctx context.Context) error {
	var firstSource, firstDest, source, dest *snapshot
	var found []Finding
	var used map[string]bool // the groups that Copy leaves alone without an error
	for deadline := time.Now().Add(c.patience); ; {
		var err error
		if dest, err = c.snapshot(ctx, c.to); err != nil {
			return err
		}
		if dest.paths.Plain && !c.Groups { // No mirror copies groups to a plain file.
			return nil
		}
		if source, err = c.snapshot(ctx, c.from); err != nil {
			return err
		}
		firstSource, firstDest = cmp.Or(firstSource, source), cmp.Or(firstDest, dest)
		found, used = nil, map[string]bool{}
		add := func(v Verdict, format string, args ...any) {
			found = append(found, Finding{Verdict: v, Path: c.to.String(), Reason: fmt.Sprintf(format, args...)})
		}
		for _, name := range groupNames(source, dest) {
			want, have := source.groups[name], dest.groups[name]
			if err := cmp.Or(want.err, have.err); err != nil {
				add(Different, "group %s cannot be compared: %v", name, err)
				continue
			}
			if _, copied := source.groups[name]; copied && !c.Groups && usedInCopy(source, dest, name) {
				used[name] = true
				add(Identical, "not compared: group %s was used or changed in the copy", name)
				continue
			}
			digests, old := want.digests(name), have.digests(name)
			for _, item := range slices.Sorted(maps.Keys(digests)) {
				what := "the redrives of group " + name
				if item == mirrorfile.OffsetsItem(name) {
					what = "the offsets of group " + name
				}
				switch digest := old[item]; {
				case digest == digests[item], digest == firstSource.groups[name].digests(name)[item]:
				case digest == "" || replaceable(source, dest, item, digest):
					// A group that commits constantly is never equal in both logs. So report the copy as behind only if
					// it has not been updated since the check began.
					if digest == firstDest.groups[name].digests(name)[item] {
						add(Behind, "%s lack a change of the source", what)
					}
				case want.entries == nil && item == mirrorfile.OffsetsItem(name):
					add(Identical, "not compared: group %s is not in the source", name)
				default:
					add(Different, "%s were changed in the copy", what)
				}
			}
		}
		switch p := c.planSettings(source, dest); {
		case p.err != nil:
			add(Different, "the settings cannot be compared: %v", p.err)
		case p.own:
			add(Identical, "not compared: it has its own %s", filename.Config)
		case p.stale || p.unused != dest.ledger.Unused:
			add(Behind, "the settings lack a change of the source")
		}
		if !slices.ContainsFunc(found, func(f Finding) bool { return f.Verdict == Behind }) || time.Now().After(deadline) {
			break
		}
		if err := sleep(ctx, 4*retry); err != nil {
			return err
		}
	}
	for _, f := range found {
		c.add(f)
	}

	deadline := time.Now().Add(c.patience)
	for _, name := range slices.Sorted(maps.Keys(firstSource.groups)) {
		if used[name] {
			continue
		}
		dead := firstSource.groups[name].dead
		for _, number := range slices.Sorted(maps.Keys(dead)) {
			d, to := dead[number], dest.paths.DeadDir(name, number)
			if _, ok := dest.groups[name].dead[number]; !ok {
				c.addRange(Behind, to.String(), d.start, d.next, "not copied yet")
				continue
			}
			letters := &checker{job: c.child(d.at, to), deadline: deadline}
			letters.lettersOf = c.job
			report, err := letters.check(ctx)
			c.merge(report)
			if err != nil {
				return err
			}
		}
	}
	// Warn of dead letters that only the copy still has. If the logs differ, skip this, because a consumer of the copy
	// may have written them.
	if c.Verdict != Different {
		for _, name := range groupNames(source, dest) {
			c.warnErased(source, dest, name)
		}
	}
	return nil
}

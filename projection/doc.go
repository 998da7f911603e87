// Package projection keeps a state in memory that is computed from the records of a partition, as an event-sourced
// service does. A snapshot of the state lets a restart skip the records that were applied before.
//
//	p, err := projection.Open("ledger", "total.json", apply, nil) // apply is func(*S, uint64, E) error
//	err = p.Wait(ctx, next)                                       // until all records before next are applied
//	err = p.View(func(state *S, next uint64) { … })
//	err = p.Close()
//	past, err := projection.At(ctx, "ledger", end, apply)         // the state before offset end
//
// The state starts as the zero value of S. apply receives it with the offset and the decoded value of each record, in
// order and on one goroutine. Erased records are omitted. The result must depend only on those arguments, because a
// restart applies the records after the snapshot again.
//
// # Rebuilds
//
// A snapshot is only a cache. The state is rebuilt from offset 0 if the snapshot is missing, damaged or of another
// [Options.Version], or if the log was restored or replaced. If those records were trimmed, the error is a
// [*TrimmedError]. An erasure of applied records also causes a rebuild, unless records were trimmed: the projection then
// keeps its state and warns. A running projection notices such changes within about a second, and in every Wait.
//
// # Crash table
//
// A consumer group holds the offset of the snapshot, so that retention keeps the later records. Saving has three steps:
//
//	a crash before this step   leaves                                  the next Open
//	1 sync the log             the old snapshot                        applies the records after it
//	2 replace the snapshot     the same, and maybe a temporary file    does the same, and removes that file
//	  sync its directory       the old or the new snapshot             syncs the one that it finds, then does step 3
//	3 advance the group        the new snapshot, and an earlier group  does step 3
//
// Step 1 keeps a power loss from leaving a snapshot that is ahead of the log. Step 3 comes last, so that no trim drops
// a record that the surviving snapshot lacks. A rebuild moves the group to offset 0 before it reads a record.
package projection

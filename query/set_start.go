package query

import (
	"cmp"

	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
)

// start moves the places of a query without a saved cursor to where Query.Range or Query.Take says.
func (p *setProgress) start() (err error) {
	r, last := p.run, p.run.Take.kind == takeLast
	if !last && r.Range.From.Kind == AtStart {
		return nil
	}
	search, atEnd := r.Query, r.Range.From.Kind == AtEnd || r.Take == Last(0)
	if !last {
		search = Query{Range: r.Range, Times: r.Times, Take: FirstOfEach(1)}
	}
	// The files are closed before reading begins, because an open file keeps its disk space after a deletion.
	var opened closers
	defer func() { err = cmp.Or(err, opened.Close()) }()
	var logs []*Source
	var places []*rotation.Place
	unread := p.places.Unread(p.update)
	files := new(listed.Files)
	opened = append(opened, files.Close)
	if !atEnd && len(unread) > 1 {
		paths := make([]string, len(unread))
		for i, place := range unread {
			paths[i] = place.Path
		}
		files.Add(paths)
	}
	for _, place := range unread {
		if atEnd && place.Kind != rotation.Partition {
			place.Skip()
			continue
		}
		if log, err := openAmong(files, place.Path, r.source.opts); err == nil { // Otherwise the read reports the error.
			logs, places, opened = append(logs, log), append(places, place), append(opened, log.Close)
		}
	}
	switch {
	case len(logs) == 0:
		return nil
	case len(logs) > 1 && r.frontEnd.nth > 1:
		return ambiguousNth(r.source.path, r.frontEnd.nth)
	case len(logs) > 1 && r.Range.HasOffset():
		return errSeveralLogs
	case r.Range.HasOffset() && logs[0].plain:
		places[0].Offset, err = r.startInFile(logs[0])
		return err
	}

	// The ends of partitions are noted before the search, so that no record is missed that arrives meanwhile. Files
	// without a result are skipped only as far as they went when they were listed.
	starts := make([]position.Set, len(logs))
	for i, log := range logs {
		if log.plain {
			continue
		}
		own := newRun(&Query{Range: r.Range, Times: r.Times, Follow: r.Follow})
		if last {
			own.Range.From = Bound{Kind: AtEnd}
		}
		own.bind(r.ctx, log)
		starts[i], err = own.startPositions()
		if err != nil {
			return err
		}
	}
	var first map[logKey]uint64
	if !atEnd {
		first, err = r.firstOffsets(Union(logs...), search)
	}
	for i, place := range places {
		for n := range starts[i] {
			if offset, found := first[logKey{i, n}]; found && last {
				starts[i][n] = position.Position{Offset: offset}
			}
		}
		offset, found := first[logKey{i, logs[i].log.ID.Partition}]
		switch {
		case place.Kind == rotation.Partition:
			place.Cursor = starts[i].String()
		case found:
			place.Offset = offset
		default:
			place.Skip()
		}
	}
	return err
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/reader"
)

// runSearch builds, checks or removes the search index of a file, partition or topic.
func (c *indexCommand) runSearch(ctx context.Context, path string) error {
	// Dropping must work even if the file has been compressed in place since.
	if c.isStdin(path) || !c.drop && c.isStream(path, readFlags{}) {
		return &usageError{
			err:  fmt.Errorf("index %s: a pipe, a compressed file or a file of another format cannot have a search index", path),
			hint: "store the records in a log and index that: jlq cat " + human.ShellQuote(path) + " | jlq append --search-index LOG",
		}
	}
	return c.eachPartition(ctx, path, false, func(path string) (err error) {
		if dir, err := integrity.PartitionOf(path); err != nil {
			return noLog(path, err)
		} else if dir != "" && dir != path {
			return &usageError{fmt.Errorf("index %s: the file is part of a partition", path), "run 'jlq index --search " + human.ShellQuote(dir) + "'"}
		}
		log, err := reader.Open(path, &reader.Options{Logger: c.logger()})
		if err != nil {
			return noLog(path, err)
		}
		defer func() { err = cmp.Or(err, log.Close()) }()
		switch {
		case c.drop:
			return skipindex.Remove(log)
		case c.check:
			return c.checkSearch(ctx, log)
		default:
			return c.buildSearch(ctx, log)
		}
	})
}

func (c *indexCommand) buildSearch(ctx context.Context, log *reader.Log) error {
	begun := time.Now()
	bar := c.ui.Progress("index " + log.Path())
	r, err := skipindex.Update(ctx, log, &skipindex.Options{
		Progress: bar.Set, TimeField: cmp.Or(string(c.timeField), skipindex.TimeField(nil, log)), Verify: c.verify,
	})
	bar.Finish()
	if err != nil {
		return err
	}
	what := "up to date"
	switch {
	case r.Rebuilt != "":
		what = "rebuilt because " + r.Rebuilt
	case r.Added == r.Records && r.Added > 0:
		what = "built"
	case r.Added > 0:
		what = "extended by " + ui.Records(r.Added)
	}
	c.report("%s: search index %s: %s (%.2f s)", log.Path(), what, searchSummary(r), time.Since(begun).Seconds())
	return nil
}

func (c *indexCommand) checkSearch(ctx context.Context, log *reader.Log) error {
	path := log.Path()
	status, err := skipindex.Check(ctx, log)
	if err != nil {
		return err
	}
	for _, p := range status.Wrong {
		if err := c.out.WriteText(p.Error() + "\n"); err != nil {
			return err
		}
	}
	switch quoted := human.ShellQuote(path); {
	case len(status.Wrong) > 0:
		c.report("%s: the search index does not match the records; run 'jlq index --search --verify %s' to correct it", path, quoted)
		return silent(exitIndex)
	case status.Behind > 0 && status.Bytes == 0:
		c.report("%s: there is no search index; run 'jlq index --search %s' to build it", path, quoted)
		return silent(exitMissing)
	case status.Behind > 0:
		c.report("%s: the search index is correct but lacks %s of records; run 'jlq index --search %s' to extend it", path, ui.Bytes(status.Behind), quoted)
		return silent(exitMissing)
	}
	c.report("%s: the search index is correct: %s", path, searchSummary(status.Report))
	return nil
}

// searchSummary reports what a search index covers and how much space it takes.
func searchSummary(r skipindex.Report) string {
	text := fmt.Sprintf("%s in %s, %s", ui.Records(r.Records), ui.Count(r.Blocks, "block"), ui.Bytes(r.Bytes))
	if r.Covered > 0 {
		text += fmt.Sprintf(", %.1f%% of %s", 100*float64(r.Bytes)/float64(r.Covered), ui.Bytes(r.Covered))
	}
	return text
}

package server

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

var errNoVerification = failure(http.StatusUnprocessableEntity, "verification and proofs are %v", store.ErrNeedsFiles)

// ownKeyCaveat is part of every verification, because the server is given no public key.
const ownKeyCaveat = "checked with the log's own key, which does not show who signed it; to check that, run 'jlq verify --public-key'"

func (s *Server) verifyAudit(c *call) error {
	const maxProblems, maxFindings = 100, 1000
	l, err := c.openLog()
	if err != nil {
		return err
	}
	if !l.loc.Can(store.Verification) {
		return errNoVerification
	}
	report, err := audit.Verify(c.ctx, l.loc.Path(), &audit.VerifyOptions{UseLogKey: true})
	if err != nil && !errors.Is(err, audit.ErrMismatch) {
		return err
	}
	found, omitted := report.Problems, 0
	for _, p := range report.Partitions {
		found = append(found, p.Problems...)
		omitted += p.Omitted
	}
	var failures, notes []audit.Problem
	for _, p := range found {
		if p.Note {
			notes = append(notes, p)
		} else {
			failures = append(failures, p)
		}
	}
	problems := []string{}
	for _, p := range failures[:min(len(failures), maxProblems)] {
		problems = append(problems, p.Path+": "+p.Reason)
	}
	findings := slices.Concat(failures, notes) // In this order, no note displaces a failure.
	shown := min(len(findings), maxFindings)
	omitted += len(findings) - shown
	return c.replyReport(struct {
		OK         bool                    `json:"ok"`
		Problems   []string                `json:"problems"`
		StrictOK   bool                    `json:"strict_ok"`
		Caveat     string                  `json:"caveat"`
		Findings   []audit.Problem         `json:"findings"`
		Omitted    int                     `json:"omitted"`
		Partitions []audit.PartitionReport `json:"partitions"`
	}{err == nil, problems, err == nil, ownKeyCaveat, orEmpty(findings[:shown]), omitted, orEmpty(report.Partitions)})
}

func (s *Server) proof(c *call) error {
	position := c.offsets("offset", time.Now())
	if !position.Single || !c.has("offset") {
		c.reject("offset", errors.New("a proof covers one record; pass its offset or ID"))
	}
	l, err := c.openRange(position)
	if err != nil {
		return err
	}
	if !l.loc.Can(store.Verification) {
		return errNoVerification
	}
	rec, err := l.source.Get(c.ctx, &query.Query{Range: position}, nil)
	if err != nil {
		return err
	}
	path := l.loc.Path()
	if l.kind == inspect.KindTopic {
		path = topic.PartitionPath(path, rec.ID.Partition)
	}
	proof, err := audit.Prove(c.ctx, path, rec.ID.Offset)
	if err != nil {
		return err
	}
	c.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%d.tlog-proof"`, rec.ID.Offset))
	return serveText("text/plain; charset=utf-8", string(proof))(c)
}

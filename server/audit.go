package server

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"example.com/jlq/audit"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

var errNoVerification = failure(http.StatusUnprocessableEntity, "verification and proofs are %v", store.ErrNeedsFiles)

func (s *Server) verifyAudit(c *call) error {
	const maxProblems = 100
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
	found, problems := report.Problems, []string{}
	for _, p := range report.Partitions {
		found = append(found, p.Problems...)
	}
	for _, p := range found {
		if !p.Note && len(problems) < maxProblems {
			problems = append(problems, p.Path+": "+p.Reason)
		}
	}
	return c.replyReport(struct {
		OK         bool                    `json:"ok"`
		Problems   []string                `json:"problems"`
		Partitions []audit.PartitionReport `json:"partitions"`
	}{err == nil, problems, orEmpty(report.Partitions)})
}

func (s *Server) proof(c *call) error {
	position := c.offsets("offset", time.Now().UTC())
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

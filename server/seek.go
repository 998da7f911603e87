package server

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/grammar"
)

// seek resets a group to the position in the parameter to, or else to the offsets of an earlier dry run, whose plan is the body.
func (s *Server) seek(c *call) error {
	now, _, search := c.timeSearch()
	position, dryRun, create := c.offsets("to", now), c.flag("dry_run"), c.flag("create")
	to, err := grammar.GroupOffset(position, c.values.Get("to"), search)
	c.reject("to", err)
	plan, err := c.seekPlan()
	if err != nil {
		return err
	}
	l, err := c.openRange(position)
	if err != nil {
		return err
	}
	var found findings
	g, err := group.Open(l.loc.Path(), c.req.PathValue("group"), &group.Options{CreateOnReset: create, Logger: s.opts.Logger, Notify: found.ofGroup(l)})
	if err != nil {
		return err
	}
	var partitions []int
	if position.Partition != nil {
		partitions = []int{position.Partition.Partition}
	}
	if plan != nil {
		to, partitions, err = private.Of(g).Planned(plan)
		if errors.Is(err, fs.ErrInvalid) {
			return failure(http.StatusBadRequest, "%v", err)
		} else if err != nil {
			return err
		}
	}
	var reply struct {
		Moved []group.Moved   `json:"moved"`
		Plan  json.RawMessage `json:"plan,omitempty"`
		notes
	}
	if dryRun {
		reply.Moved, reply.Plan, err = private.Of(g).PreviewReset(c.ctx, to, partitions...)
	} else {
		reply.Moved, err = c.reset(l, g, to, partitions)
	}
	if err != nil {
		return err
	}
	reply.Moved, reply.notes = orEmpty(reply.Moved), found.notes()
	return c.reply(reply)
}

// seekPlan returns the plan in the body of a request that has no parameter to.
func (c *call) seekPlan() (json.RawMessage, error) {
	if c.has("to") {
		return nil, c.refuseBody()
	}
	var body struct{ Plan json.RawMessage }
	if c.req.ContentLength != 0 {
		if err := c.decode(&body); err != nil {
			return nil, err
		}
	}
	if body.Plan == nil {
		c.reject("to", errors.New("the parameter is required; use start, end, an offset, a record ID or @TIME"))
	}
	return body.Plan, nil
}

// reset ends the server's own membership of g, and resets the group.
func (c *call) reset(l *openLog, g *group.Group, to group.To, partitions []int) ([]group.Moved, error) {
	// Planning first keeps the leases if the position is invalid.
	if _, err := g.PlanReset(c.ctx, to, partitions...); err != nil {
		return nil, err
	}
	con := c.consumer(l)
	con.mu.Lock()
	defer con.mu.Unlock()
	if err := con.leave(); err != nil {
		return nil, err
	}
	return g.Reset(c.ctx, to, partitions...)
}

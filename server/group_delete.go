package server

import (
	"net/http"

	"example.com/jlq/group"
	"example.com/jlq/internal/service/inspect"
)

// deleteGroup deletes the offsets of a group, and returns them. Unlike seek, it does not end
// the server's own membership: a client's next fetch would create the group again, and receive
// every record a second time.
func (s *Server) deleteGroup(c *call) error {
	l, err := c.openLog() // openConsumer would count as a use, and prolong the membership
	if err != nil {
		return err
	}
	name := c.req.PathValue("group")
	rows, err := inspect.Lag(c.ctx, l.loc, nil, name)
	if err != nil {
		return err
	}
	backlog, err := inspect.BacklogOf(c.ctx, l.loc, name, rows)
	if err != nil {
		return err
	}
	g, err := group.Open(l.loc.Path(), name, &group.Options{Logger: s.opts.Logger})
	if err != nil {
		return err
	}
	err = g.Unregister(c.ctx)
	if inspect.HeldByServer(err) {
		return failure(http.StatusConflict, "%v; stop its HTTP clients, and wait until their leases have ended and the group has been idle for %v", err, idleAfter)
	} else if err != nil {
		return err
	}
	return c.replyReport(struct {
		inspect.Backlog
		Partitions []inspect.GroupLag `json:"partitions"`
	}{backlog, orEmpty(rows)})
}

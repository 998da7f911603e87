package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"

	"example.com/jlq/group"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
)

// openDead returns the group of the request. It rejects an unknown group, because an empty
// list would hide a misspelled name. found, if not nil, receives the notices.
func (c *call) openDead(found *findings) (*group.Group, error) {
	l, err := c.openLog()
	if err != nil {
		return nil, err
	}
	name := c.req.PathValue("group")
	if err := inspect.CheckDeadLetterGroup(l.loc, name, nil); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", l.name, err, name)
	}
	opts := group.Options{Logger: c.server.opts.Logger}
	if found != nil {
		opts.Notify = found.ofGroup(l)
	}
	return group.Open(l.loc.Path(), name, &opts)
}

// lastNumbers has, by partition, the number of the last dead letter of a listing. Later dead letters have higher numbers.
type lastNumbers map[int]uint64

// covers reports whether a dead letter existed at the time of the listing. A nil map stands for no listing, and covers all.
func (last lastNumbers) covers(letter group.DeadLetter) bool {
	number, listed := last[letter.From]
	return last == nil || listed && letter.Number <= number
}

func (s *Server) listDead(c *call) error {
	limit, skip := int(c.number("limit", 100, 0, 10_000)), c.number("skip", 0, 0, math.MaxInt64)
	var found findings
	g, err := c.openDead(&found)
	if err != nil {
		return err
	}
	reply := struct {
		Count   uint64             `json:"count"`
		Dead    []group.DeadLetter `json:"dead"`
		Through lastNumbers        `json:"through,omitempty"`
		notes
	}{Dead: []group.DeadLetter{}, Through: lastNumbers{}}
	size := 0
	for letter, err := range g.DeadLetters(c.ctx) {
		if err != nil {
			return err
		}
		reply.Count++
		reply.Through[letter.From] = letter.Number
		if reply.Count > skip && len(reply.Dead) < limit && size < maxReplyBytes {
			letter.Path = s.catalog.paths.apply(letter.Path)
			reply.Dead = append(reply.Dead, letter)
			size += len(letter.Data()) + len(letter.Error)
		}
	}
	reply.notes = found.notes()
	return c.reply(reply)
}

func (s *Server) redriveDead(c *call) error { return c.changeDead((*group.Group).Redrive) }
func (s *Server) skipDead(c *call) error    { return c.changeDead((*group.Group).DropDead) }

func (c *call) changeDead(apply func(*group.Group, context.Context, func(group.DeadLetter) bool) (int, error)) error {
	g, err := c.openDead(nil)
	if err != nil {
		return err
	}
	var body struct {
		IDs     []string
		All     bool
		Through lastNumbers
	}
	if err := c.decode(&body); err != nil {
		return err
	}
	if body.All == (len(body.IDs) > 0) {
		return failure(http.StatusBadRequest, `send either {"ids":["orders-0@42/7"]} or {"all":true}`)
	}
	named, missing, err := inspect.FindDeadLetters(c.ctx, g, -1, body.IDs)
	if errors.Is(err, inspect.ErrAmbiguous) {
		return failure(http.StatusConflict, "nothing was changed: %v", err)
	} else if err != nil {
		return err
	}
	n, err := apply(g, c.ctx, func(letter group.DeadLetter) bool {
		return (body.All || named[letter.Name]) && body.Through.covers(letter)
	})
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return failure(http.StatusNotFound, "changed %s; these IDs are not pending dead letters: %s", ui.Count(n, "dead letter"), strings.Join(missing, ", "))
	}
	return c.reply(counted{n})
}

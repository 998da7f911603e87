package server

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func (s *Server) createTopic(c *call) error {
	partitions := int(c.number("partitions", 1, 1, topic.MaxPartitions))
	if err := c.checkParams(); err != nil {
		return err
	}
	if err := s.catalog.createTopic(c.req.PathValue("log"), partitions); err != nil {
		return err
	}
	l, err := c.openLog()
	if err != nil {
		return err
	}
	return c.reply(l.source.Topic().Meta())
}

// createTopic creates a topic with the key and the retention of new logs, or completes an
// interrupted attempt.
func (c *catalog) createTopic(name string, partitions int) error {
	loc := c.dir.Join(name)
	switch {
	case loc.Can(store.Archival):
		return loc.Writable("create")
	case c.only != "":
		return refuse(errNotServed, "cannot create a topic, because the server has only the log %s; serve a directory or a cluster", c.only)
	case c.others[name] != nil:
		return refuse(errNameTaken, "cannot create a topic named %q, because an argument of the server has that name", name)
	case strings.Contains(name, "/"), loc.Can(store.Segments) && (topic.CheckName(name) != nil || strings.Contains(name, ".")): // checkNew would allow a plain file
		return refuse(topic.ErrName, "cannot create a topic named %q; use up to 63 lowercase letters, digits, - and _, and start with a letter or digit", name)
	}
	c.space.Lock()
	defer c.space.Unlock()
	if l, err := c.acquire(name); err == nil {
		c.release(l)
		return refuse(errNameTaken, "cannot create a topic named %q, because a %s has that name", name, l.kind)
	} else if errors.Is(err, store.ErrUnavailable) {
		return err
	}
	if err := c.space.checkNew(name, true); err != nil { // topic.Create knows which files may remain
		return err
	}
	if err := c.checkRoom(c.opts.MaxLogs); err != nil {
		return err
	}
	log := partition.Options{LockWait: c.opts.lockWait, SigningKey: c.opts.SigningKey, Logger: c.opts.Logger}
	err := topic.Create(loc.Path(), partitions, &topic.Options{Name: name, Partition: log})
	if errors.Is(err, topic.ErrExists) || errors.Is(err, topic.ErrNotEmpty) {
		return refuse(errNameTaken, "%v; choose another name", err)
	} else if err != nil {
		return err
	}
	return c.storeRetention(name)
}

// openTopic returns the topic of the request, the number of its partition if the route has
// one, and the options for changing the topic.
func (c *call) openTopic() (l *openLog, number int, opts *topic.Options, err error) {
	if l, err = c.openLog(); err != nil {
		return nil, 0, nil, err
	}
	if l.kind != inspect.KindTopic {
		return nil, 0, nil, failure(http.StatusBadRequest, "%s is not a topic, so its partitions cannot be changed", l.name)
	}
	if text := c.req.PathValue("partition"); text != "" {
		if number, err = strconv.Atoi(text); err != nil || number < 0 {
			return nil, 0, nil, failure(http.StatusBadRequest, "%q is not a partition number", text)
		}
	}
	o := &c.server.opts
	opts = &topic.Options{Partition: partition.Options{LockWait: o.lockWait, Logger: o.Logger}}
	opts.Partition.SigningKey, err = ingest.KeyFor(l.loc, o.SigningKey)
	return l, number, opts, err
}

func (s *Server) addPartitions(c *call) error {
	count := int(c.number("count", 1, 1, topic.MaxPartitions))
	l, _, opts, err := c.openTopic()
	if err != nil {
		return err
	}
	if have := l.source.Topic().Meta().Partitions; have+count > topic.MaxPartitions {
		return failure(http.StatusBadRequest, "cannot add %d to %d partitions; the limit is %d", count, have, topic.MaxPartitions)
	}
	meta, err := topic.AddPartitions(l.loc.Path(), count, opts)
	if err != nil {
		return err
	}
	return c.reply(meta)
}

func (s *Server) hidePartition(c *call) error   { return c.changeVisibility(topic.Hide) }
func (s *Server) unhidePartition(c *call) error { return c.changeVisibility(topic.Unhide) }

func (c *call) changeVisibility(change func(string, int, topic.Audience, *topic.Options) (topic.Meta, error)) error {
	audiences := map[string]topic.Audience{"both": topic.Producers | topic.Consumers, "producers": topic.Producers, "consumers": topic.Consumers}
	from := audiences[c.choice("from", "both", "producers", "consumers")]
	l, number, opts, err := c.openTopic()
	if err != nil {
		return err
	}
	meta, err := change(l.loc.Path(), number, from, opts)
	if err != nil {
		return err
	}
	return c.reply(meta)
}

func (s *Server) deletePartition(c *call) error {
	what, previewed := topic.Deletion{Force: c.flag("force")}, c.text("plan")
	remove := topic.Delete
	if c.flag("dry_run") {
		remove = topic.PlanDelete
	}
	l, number, opts, err := c.openTopic()
	if err != nil {
		return err
	}
	what.Partitions = []int{number}
	what.Confirm = func(plan topic.DeletePlan) error {
		if previewed != "" && previewed != digestOf(plan) {
			return failure(http.StatusConflict, "partition %d changed after the preview, so nothing was deleted; check the new preview", number)
		}
		return nil
	}
	plan, err := remove(l.loc.Path(), what, opts)
	if errors.Is(err, partition.ErrLocked) {
		return failure(http.StatusConflict, "%v; hide the partition first, so that it is released", err)
	}
	if err != nil {
		return err
	}
	return c.replyReport(struct {
		topic.DeletePlan
		Plan string `json:"plan"`
	}{plan, digestOf(plan)})
}

// digestOf identifies what the deletion of one partition loses: its records up to their end, and whatever speaks against
// it. The start and the size are left out, because retention and compression change them without adding to the loss.
func digestOf(plan topic.DeletePlan) string {
	return position.Check(fmt.Appendf(nil, "%d %q", plan.Partitions[0].Next, plan.Against()))
}

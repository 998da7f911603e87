package group_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// This consumer acknowledges each record after processing it. After a restart it
// resumes at the committed offset.
func Example() {
	path, remove := orders(3)
	defer remove()

	g, err := group.Open(path, "billing", nil)
	if err != nil {
		log.Fatal(err)
	}
	m, err := g.Join(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	for msg, err := range m.MessagesToEnd(context.Background()) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s %s\n", msg, msg.Data)
		msg.Ack()
	}
	if err := m.Close(); err != nil { // commits
		log.Fatal(err)
	}
	lags, err := g.Lag(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("committed", lags[0].Committed, "lag", lags[0].Lag)
	// Output:
	// 0@0 {"n":0}
	// 0@1 {"n":1}
	// 0@2 {"n":2}
	// committed 3 lag 0
}

// Offsets can be reset only while no member holds the partition.
func ExampleGroup_Reset() {
	path, remove := orders(5)
	defer remove()

	g, err := group.Open(path, "billing", &group.Options{Start: group.ToEnd()})
	if err != nil {
		log.Fatal(err)
	}
	m, err := g.Join(context.Background()) // registers the group
	if err != nil {
		log.Fatal(err)
	}
	_, err = g.Reset(context.Background(), group.ToStart())
	fmt.Println("refused while a member is active:", err != nil)
	if err := m.Close(); err != nil {
		log.Fatal(err)
	}
	for _, to := range []group.To{group.ToBy(-2), group.ToStart(), group.ToOffset(4)} {
		moved, err := g.Reset(context.Background(), to)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: from %d to %d\n", to, moved[0].From, moved[0].To)
	}
	// Output:
	// refused while a member is active: true
	// -2 records: from 5 to 3
	// the start: from 3 to 0
	// offset 4: from 0 to 4
}

// Deleting an unused group lets retention remove the records that it has not
// consumed.
func ExampleGroup_Unregister() {
	path, remove := orders(1)
	defer remove()

	for _, name := range []string{"shipping", "billing"} {
		g, err := group.Open(path, name, nil)
		if err != nil {
			log.Fatal(err)
		}
		m, err := g.Join(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		if err := m.Close(); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(group.List(path, nil))
	g, err := group.Open(path, "shipping", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := g.Unregister(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println(group.List(path, nil))
	// Output:
	// [billing shipping] <nil>
	// [billing] <nil>
}

// To let a long job finish, cancel the context of Handle, and call Close only after Handle has returned.
func ExampleMember_Handle() {
	path, remove := orders(3)
	defer remove()

	g, err := group.Open(path, "billing", nil)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	m, err := g.Join(ctx)
	if err != nil {
		log.Fatal(err)
	}
	err = m.Handle(ctx, func(job context.Context, msg *group.Message) error {
		stop() // the job's own context is not canceled
		fmt.Println(msg, job.Err())
		return nil
	})
	fmt.Println(err)
	if err := m.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// 0@0 <nil>
	// context canceled
}

// orders creates a temporary log with n records.
func orders(n int) (path string, remove func()) {
	dir, err := os.MkdirTemp("", "jlq")
	if err != nil {
		log.Fatal(err)
	}
	path = filepath.Join(dir, "orders")
	p, err := partition.Open(path, nil)
	if err != nil {
		log.Fatal(err)
	}
	for i := range n {
		if _, err := p.Append(fmt.Appendf(nil, `{"n":%d}`, i)); err != nil {
			log.Fatal(err)
		}
	}
	if err := p.Close(); err != nil {
		log.Fatal(err)
	}
	return path, func() {
		if err := os.RemoveAll(dir); err != nil {
			log.Fatal(err)
		}
	}
}

// ToSince finds the first record at or after a time, in the field that you name.
func ExampleToSince() {
	path, remove := orders(5)
	defer remove()

	g, err := group.Open(path, "billing", &group.Options{CreateOnReset: true})
	if err != nil {
		log.Fatal(err)
	}
	// The field n serves as a timestamp in Unix seconds.
	to := group.ToSince(reader.TimeRange{Since: time.Unix(3, 0), Field: "n"})
	moved, err := g.Reset(context.Background(), to)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(moved[0].To)
	// Output: 3
}

package cluster_test

import (
	"fmt"
	"log"

	"example.com/jlq/cluster"
)

// Append a record to a log on a cluster, and read it back. The example needs a server, such as
// the one that "nats-server -js" starts.
func Example() {
	c, err := cluster.Connect("nats://localhost:4222", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	p, err := c.Open("orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()
	offset, err := p.Append([]byte(`{"total":42}`))
	if err != nil {
		log.Fatal(err)
	}
	record, err := p.Get(offset)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", record)
}

package archive

import (
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	cacheBytes = 16 << 20
	itemBytes  = 256 // the overhead of an item
)

// cache keeps the most recently used values, up to cacheBytes. The library limits only the number
// of items, so cache adds up their sizes.
type cache struct {
	mu    sync.Mutex
	items *simplelru.LRU[any, item]
	size  int
}

type item struct {
	value any
	size  int
}

func newCache() *cache {
	c := new(cache)
	items, err := simplelru.NewLRU(math.MaxInt, func(_ any, old item) { c.size -= old.size })
	if err != nil {
		panic(err) // Only a limit below 1 is refused.
	}
	c.items = items
	return c
}

// get returns the value of key, or nil.
func (c *cache) get(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, _ := c.items.Get(key)
	return found.value
}

// put stores a value that takes about size bytes.
func (c *cache) put(key, value any, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.items.Remove(key) // Add would replace an item without subtracting its size.
	c.items.Add(key, item{value, size + itemBytes})
	c.size += size + itemBytes
	for c.size > cacheBytes {
		c.items.RemoveOldest()
	}
}

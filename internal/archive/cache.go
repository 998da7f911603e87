package archive

import (
	"container/list"
	"sync"
)

const (
	cacheBytes = 16 << 20
	itemBytes  = 256 // the overhead of an item
)

// cache keeps the most recently used values, up to cacheBytes. Its zero value is empty.
type cache struct {
	mu    sync.Mutex
	items map[any]*list.Element
	order list.List // holds *item values, the most recently used first
	size  int
}

type item struct {
	key, value any
	size       int
}

// get returns the value of key, or nil.
func (c *cache) get(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.items[key]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*item).value
}

// put stores a value that takes about size bytes.
func (c *cache) put(key, value any, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items == nil {
		c.items = map[any]*list.Element{}
	}
	if e := c.items[key]; e != nil {
		c.remove(e)
	}
	c.items[key] = c.order.PushFront(&item{key, value, size + itemBytes})
	for c.size += size + itemBytes; c.size > cacheBytes; {
		c.remove(c.order.Back())
	}
}

func (c *cache) remove(e *list.Element) {
	old := c.order.Remove(e).(*item)
	delete(c.items, old.key)
	c.size -= old.size
}

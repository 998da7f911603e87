package cluster

// ActAsDefault makes c treat its timeout as the default, so that a test of an outage need not wait for 30 seconds.
func ActAsDefault(c *Cluster) {
	mounts.Lock()
	defer mounts.Unlock()
	for _, m := range mounts.all {
		if m.prefix == c.prefix {
			m.backend.defaultTimeout = true
		}
	}
}

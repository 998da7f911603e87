package cluster

import (
	"fmt"

	"example.com/jlq/internal/storage/batches"
)

// These are the first versions of nats-server with a behavior that jlq relies on, as [parseVersion] returns them.
const (
	// An older server ignores the headers of a batch, so it could store part of one.
	versionAtomicBatches = 2_012_000
	// Versions 2.12.0 and 2.12.1 deadlock a stream if a write arrives while they answer a request for several messages.
	versionBatchReads = 2_012_002
	// In a JetStream domain, a stream stores a record under another subject than the one that it was
	// published on. For a batch or a replicated stream, an older server wrongly compares the expected
	// sequence number with that of the published subject.
	versionDomainConditions = 2_012_008
	// An older server can change the time of creation of a stream. A single server does so if it restarts, updates the
	// stream and restarts again. In a cluster, a restart can bring back the time at which one replica was set up, or that
	// of a repeated request to create the stream. Some earlier versions may have the corrections too.
	versionStableCreation = 2_015_003
	// With one replica, an older server skips each record of a batch that exceeds a storage limit, and stores later ones
	// that fit. It acknowledges the whole batch if the last one fits. Some earlier versions may have the correction too.
	versionGaplessBatches = 2_015_003
)

// serverVersionKey is the key of a stream's metadata in which the server that describes the stream gives its version.
// That need not be the server to which the client is connected.
const serverVersionKey = "_nats.ver"

// parseVersion converts a version such as 2.12.8 to the number 2_012_008. It returns 0 for other text.
func parseVersion(text string) uint64 {
	var major, minor, patch uint64
	if _, err := fmt.Sscanf(text, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return 0
	}
	return major*1_000_000 + minor*1_000 + patch
}

func (info *streamInfo) serverVersion() uint64 {
	return parseVersion(info.Config.Metadata[serverVersionKey])
}

// checksWrongSubject reports whether the server compares an expected sequence number with the subject that a record is
// published on, instead of the one that it is stored under. Older servers do so in a JetStream domain, where the
// published subject is always empty.
func (l *log) checksWrongSubject() bool {
	return l.inlet != l.subject && l.serverVersion.Load() < versionDomainConditions
}

// checkServer refuses a batch that the server could store in part, or twice. info must be from [log.identify].
func (b *batch) checkServer(info *streamInfo) error {
	if !info.Config.AllowAtomicPublish && len(b.records) > 1 {
		err := fmt.Errorf("stream %s does not allow atomic batches, which need nats-server 2.12 or later", b.stream)
		if b.whole {
			return fmt.Errorf("%w: %w", batches.ErrNotAtomic, err)
		}
		return err
	}
	// A header that names the right subject corrects such a server only if the stream has one replica. While
	// a batch is being replicated, the server keeps that name in a buffer that it reuses, and so accepts a
	// second batch with the same condition.
	if b.checksWrongSubject() && info.Config.Replicas > 1 && !b.exact {
		return fmt.Errorf("nats-server %s could store an append to a replicated log twice in the JetStream domain %q; upgrade the servers to 2.12.8 or later",
			info.Config.Metadata[serverVersionKey], b.home)
	}
	return nil
}

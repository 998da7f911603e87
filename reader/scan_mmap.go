package reader

// Most of a scan's time goes to the kernel finding and copying pages. Copying from a
// mapping takes half as long, and concurrent readers do not contend. But faulting in
// a new mapping costs more than reading, so a file is mapped only after scans have
// read more bytes than it holds.
//
// A page fault blocks a Go processor, whereas a system call releases it. Large
// files, which may not be in memory, are therefore never scanned through a mapping.
//
// Mapped data is validated like any other. The reader falls back to the file if
// validation fails, the mapping is too short, or the file was truncated.

// scanMapped is the size limit for scanning a records file through a memory mapping.
const scanMapped = 1 << 30

// readRecords reads from the mapping if possible, and otherwise from the file.
func (r *fileCursor) readRecords(seg *openSegment, p []byte, at int64) (int, error) {
	if m := seg.mmap.current.Load(); m != nil && m.read(p, at) {
		return len(p), nil
	}
	n, err := seg.readAt(p, at)
	if r.ranging && err == nil {
		r.files.mapScanned(seg, n-1) // without the byte before the block
	}
	return n, err
}

// read fills p from the mapping and reports whether it succeeded.
func (m *mapping) read(p []byte, at int64) bool {
	if size := m.rec.Len(); at+int64(len(p)) > size || size > scanMapped {
		return false
	}
	if _, err := m.rec.ReadAt(p, at); err != nil {
		return false
	}
	m.reads.count(uint64(at/blockBytes), len(p))
	return true
}

// mapScanned counts bytes scanned without a mapping, and maps the segment once it is
// being scanned again.
func (l *fileSource) mapScanned(seg *openSegment, bytes int) {
	if seg.mmap.scanned.Add(int64(bytes)) <= max(seg.RecInfo.Size, bytesPerMiss) || !l.mayMap(seg) {
		return
	}
	if size, err := seg.size(); err == nil && size <= scanMapped && seg.mmap.scanned.Load() > size {
		l.remap(seg)
	}
}

package frame

import "bytes"

// signature identifies a format by its first bytes. No JSON text begins with one.
type signature struct {
	name  string
	magic string // the first bytes, in which ? matches any byte
}

var compressions = []signature{
	{"gzip", "\x1f\x8b"},
	{"zstd", "\x28\xb5\x2f\xfd"},
	{"zstd", "?\x2a\x4d\x18"}, // a skippable frame, as pzstd writes
	{"bzip2", "BZh?1AY&SY"},
	{"bzip2", "BZh?\x17\x72\x45\x38\x50\x90"}, // an empty stream
	{"xz", "\xfd7zXZ\x00"},
}

var binaries = []signature{
	{"zip", "PK\x03\x04"},
	{"zip", "PK\x05\x06"},
	{"7z", "7z\xbc\xaf\x27\x1c"},
	{"RAR", "Rar!\x1a\x07"},
	{"lz4", "\x04\x22\x4d\x18"},
	{"lz4", "\x02\x21\x4c\x18"},
	{"lzip", "LZIP\x01"},
	{"lzma", "\x5d\x00\x00??\xff\xff\xff\xff"},
	{"lzop", "\x89LZO\x00"},
	{"compress (.Z)", "\x1f\x9d\x90"},
	{"Snappy", "\xff\x06\x00\x00sNaPpY"},
	{"Parquet", "PAR1\x15"},
	{"Avro", "Obj\x01"},
	{"Arrow", "ARROW1\x00\x00"},
	{"SQLite", "SQLite format 3\x00"},
	{"systemd journal", "LPKSHHRH"},
	{"Windows event log", "ElfFile\x00"},
	{"ELF", "\x7fELF"},
	{"PDF", "%PDF-?."},
	{"PNG", "\x89PNG\r"},
	{"JPEG", "\xff\xd8\xff"},
}

// Compression names the compression of a stream that begins with head, or returns "".
// If more is true, further bytes could change the answer.
func Compression(head []byte) (name string, more bool) { return identify(compressions, head) }

func identify(signatures []signature, head []byte) (name string, more bool) {
	for _, s := range signatures {
		i := 0
		for i < len(head) && i < len(s.magic) && (s.magic[i] == head[i] || s.magic[i] == '?') {
			i++
		}
		if i == len(s.magic) {
			return s.name, false
		}
		more = more || i == len(head)
	}
	return "", more
}

const (
	tarMagic   = 257 // the position of "ustar" in a tar header, after a field that is padded with NUL
	sniffBytes = tarMagic + len("ustar")
)

// sniff recognizes the formats that are not text. No signature extends past a newline.
func sniff(head []byte) (f Format) {
	if len(head) > tarMagic && hasPrefix(head[tarMagic-1:], "\x00ustar") && bytes.IndexByte(head[:tarMagic], '\n') < 0 {
		return Format{Binary: "tar"}
	}
	f.Compression, _ = Compression(head)
	f.Binary, _ = identify(binaries, head)
	return f
}

func hasPrefix(data []byte, prefix string) bool {
	return len(data) >= len(prefix) && string(data[:len(prefix)]) == prefix
}

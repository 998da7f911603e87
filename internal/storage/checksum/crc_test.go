package checksum

import (
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestUpdateAgreesWithStandardLibrary(t *testing.T) {
	random, data := testplan.Rand(t), make([]byte, 4*BlockBytes)
	for i := range data {
		data[i] = byte(random.Uint32())
	}
	table := crc32.MakeTable(crc32.Castagnoli)
	for size := range 8 * stepBytes {
		crc, start := random.Uint32(), random.IntN(len(data)-size)
		for _, part := range [][]byte{data[start:][:size], data[start:]} {
			require.Equal(t, crc32.Update(crc, table, part), Update(crc, part), "%d bytes from %d", len(part), start)
		}
	}
}

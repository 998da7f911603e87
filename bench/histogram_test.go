package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// BenchmarkHistogram repeats the console's count by time and level, on a log with a search index.
// Successive requests differ in the width of their buckets. DuckDB reads a Parquet copy of the log.
func BenchmarkHistogram(b *testing.B) {
	d := newDataset(newFixtures(b), shapes[0], *queryRecords)
	widths := []int{120, 300, 60, 600} // seconds

	onParquet := func(b *testing.B) func(width int) [][]string {
		db := startDuckDB(b)
		parquet := d.get(b, d.name("parquet"), func(path string) {
			args := append(duckDBArgs(), "-c", fmt.Sprintf("COPY (SELECT * REPLACE (ts::TIMESTAMP AS ts) FROM read_ndjson(%s)) TO %s (FORMAT parquet)", sqlString(d.file(b)), sqlString(path)))
			mustRun(b, args[0], args[1:]...)
		})
		return func(width int) [][]string {
			rows, err := db.rows(fmt.Sprintf(`SELECT epoch_ms(ts) // %d * %d, level, count(*) FROM read_parquet(%s) GROUP BY ALL ORDER BY 1, 3 DESC, 2`,
				1000*width, width, sqlString(parquet)))
			must(b, err)
			return rows
		}
	}
	throughServer := func(b *testing.B) func(width int) [][]string {
		log := d.variable(b, "indexed")
		// The server checks the records again while their files are less than two seconds old.
		info, err := os.Stat(log + ".done")
		require.NoError(b, err)
		time.Sleep(2*time.Second - time.Since(info.ModTime()))
		s := startServe(b, d.jlq(b), filepath.Dir(log))
		return func(width int) (rows [][]string) {
			var reply struct {
				Groups []struct {
					Time  time.Time
					Level string `json:"level()"`
					Count int
				}
			}
			body := s.open(http.MethodGet, fmt.Sprintf("v1/logs/%s/count?by=level()&every=%ds&zone=UTC&on_bad=skip", filepath.Base(log), width), nil)
			must(b, firstError(json.NewDecoder(body).Decode(&reply), body.Close()))
			for _, g := range reply.Groups {
				rows = append(rows, []string{strconv.FormatInt(g.Time.Unix(), 10), g.Level, strconv.Itoa(g.Count)})
			}
			return rows
		}
	}

	// measure checks that each answer counts every record, and returns the last answers.
	measure := func(b *testing.B, count func(width int) [][]string) map[int][][]string {
		var m Meter
		answers := map[int][][]string{}
		m.Beside("first-ms", func() { answers[widths[0]] = count(widths[0]) })
		for i := 1; b.Loop(); i++ {
			width := widths[i%len(widths)]
			m.Measure(d.records, func() { answers[width] = count(width) })
		}
		m.Report(b)
		for _, rows := range answers {
			total := 0
			for _, row := range rows {
				n, err := strconv.Atoi(row[2])
				require.NoError(b, err)
				total += n
			}
			require.Equal(b, d.records, total)
		}
		return answers
	}
	b.Run("duckdb", func(b *testing.B) { measure(b, onParquet(b)) })
	b.Run("jlq", func(b *testing.B) {
		answers := measure(b, throughServer(b))
		if _, err := exec.LookPath(duckDBArgs()[0]); err == nil {
			count := onParquet(b)
			for width, rows := range answers {
				require.Equal(b, count(width), rows)
			}
		}
	})
}

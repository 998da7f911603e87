package rotation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestFamilyIgnoresOnlyNumbers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stem := rapid.StringMatching(`[a-z]{1,5}(-[a-z]{1,3})?`).Draw(t, "stem")
		tag := rapid.StringMatching(`([._-]{0,2}\d{1,8}){1,4}`).Draw(t, "tag")
		layout := rapid.SampledFrom([]string{"%s%s.log", "%s.log%s", "%s%s-size.log.gz", "%[2]s_%[1]s.log"}).Draw(t, "layout")
		require.Equal(t, stem+"{n}.log", Family(fmt.Sprintf(layout, stem, tag)))
	})
}

func FuzzFamily(f *testing.F) {
	f.Add("app-2026-03-01T08-00-00.000-size.log.gz")
	f.Add("0.log.1")
	f.Fuzz(func(t *testing.T, name string) {
		require.Contains(t, Family(name), familyMark)
		require.Equal(t, Family(name), Family(strings.ReplaceAll(name, "1", "907")))
	})
}

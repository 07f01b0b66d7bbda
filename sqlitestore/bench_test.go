package sqlitestore

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

// BenchmarkOperation measures whole operations: an admission, and the report of its outcome.
func BenchmarkOperation(b *testing.B) {
	for _, callers := range []int{1, 16, 64, 256} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			s, err := Create(b.Context(), filepath.Join(b.TempDir(), "pawl.db"), nil)
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			var next atomic.Int64
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for n := next.Add(1); n <= int64(b.N); n = next.Add(1) {
						r := newOp(s, fmt.Sprint("order-", n))
						r.Use.Issuer, r.Terms = "", driver.TermsNone
						o, ok, err := s.Admit(context.Background(), r)
						if ok {
							ok, err = s.Report(context.Background(), driver.Report{
								ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince,
								Status: driver.Succeeded, Result: []byte("done"),
							})
						}
						if !ok || err != nil {
							b.Errorf("%v %v", ok, err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "operations/s")
		})
	}
}

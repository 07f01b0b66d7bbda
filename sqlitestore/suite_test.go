package sqlitestore

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/storetest"
	"github.com/pawl-go/pawl/timings"
)

// responseDropper loses the response of a store's next commit.
type responseDropper struct {
	mu   sync.Mutex
	lose bool
}

func (r *responseDropper) commit(commit func() error) error {
	err := commit()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lose {
		r.lose = false
		return errors.New("the response was lost")
	}
	return err
}

func TestStoreSuite(t *testing.T) {
	create := func(t *testing.T, tm timings.Timings) storetest.Data {
		path := filepath.Join(t.TempDir(), "pawl.db")
		clock := &storetest.Clock{}
		stores := map[driver.Store]*responseDropper{}
		return storetest.Data{
			Durable: true,
			Open: func(t *testing.T) driver.Store {
				r := &responseDropper{}
				s, err := openOrCreate(t.Context(), path, &Options{Timings: tm},
					hooks{clock: clock.Now, commit: r.commit})
				if err != nil {
					t.Fatal(err)
				}
				stores[s] = r
				return s
			},
			Advance: clock.Advance,
			Lose: func(s driver.Store) {
				r := stores[s]
				r.mu.Lock()
				defer r.mu.Unlock()
				r.lose = true
			},
			// A crash leaves the file and its log. The stores that are open keep the old ones.
			Crash: func() {
				crashed := filepath.Join(t.TempDir(), "pawl.db")
				for _, suffix := range []string{"", "-wal"} {
					b, err := os.ReadFile(path + suffix)
					if err == nil {
						err = os.WriteFile(crashed+suffix, b, 0o600)
					}
					if err != nil {
						t.Fatal(err)
					}
				}
				path = crashed
			},
		}
	}
	storetest.Run(t, create)
	storetest.RunTx[*Tx](t, create)
}

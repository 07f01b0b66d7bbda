package memstore_test

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/storetest"
	"github.com/pawl-go/pawl/timings"
)

func TestStoreConformance(t *testing.T) {
	storetest.Run(t, func(t *testing.T, tm timings.Timings) storetest.Data {
		clock := &storetest.Clock{}
		s, err := memstore.New(&memstore.Options{Timings: tm, Now: clock.Now})
		if err != nil {
			t.Fatal(err)
		}
		return storetest.Data{
			Open:    func(*testing.T) driver.Store { return s }, // one process has one store
			Advance: clock.Advance,
		}
	})
}

package pgstore

import (
	"os"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestMain(m *testing.M) {
	needtest.SampleHistories() // each version gets other ones
	os.Exit(pgtest.Main(m))
}

package pgstore

import (
	"os"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Main(m)) }

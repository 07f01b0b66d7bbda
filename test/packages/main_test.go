package packages

import (
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	m.Run()
}

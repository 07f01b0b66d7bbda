package mongostore

import (
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestMain(m *testing.M) {
	needtest.SampleHistories()
	needtest.IsolateEnvironment()
	m.Run()
}

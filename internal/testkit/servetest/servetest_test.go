package servetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestMain(m *testing.M) {
	needtest.IsolateEnvironment()
	os.Exit(m.Run())
}

func TestLaunchRetriesOnlyATemporaryFailure(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("this test needs a shell")
	}
	const failOnce = `[ -e "$0" ] || { : > "$0"; exit "$1"; }; echo '{"msg": "pawl: ready"}' >&2`
	for code, wantStarted := range map[string]bool{"4": true, "78": false} {
		marker := filepath.Join(t.TempDir(), "failed")
		server, err := Launch(exec.CommandContext(t.Context(), "sh", "-c", failOnce, marker, code))
		if (err == nil) != wantStarted {
			t.Errorf("after the exit code %s, got the error %v", code, err)
		}
		if err == nil {
			_ = server.Stop(os.Kill)
		}
	}
}

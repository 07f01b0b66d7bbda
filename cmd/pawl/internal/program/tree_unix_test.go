//go:build unix

package program

import (
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestChildrenAreFoundWithAndWithoutProc(t *testing.T) {
	needtest.Programs(t, "sh", pgrepPath)
	script := exec.CommandContext(t.Context(), "sh", "-c", "sleep 1000 & echo $!; wait")
	output := must.Value(script.StdoutPipe())
	must.Succeed(t, script.Start())
	var child int
	must.Value(fmt.Fscan(output, &child))
	for _, procDir := range []string{"/proc", t.TempDir()} {
		if got := childrenOf(procDir, script.Process.Pid); !slices.Equal(got, []int{child}) {
			t.Errorf("with %s, the children are %v, want %d", procDir, got, child)
		}
	}
	must.Succeed(t, syscall.Kill(child, syscall.SIGKILL))
	must.Succeed(t, script.Wait())
}

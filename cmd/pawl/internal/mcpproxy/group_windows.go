package mcpproxy

import (
	"os"
	"os/exec"

	"golang.org/x/sys/windows"

	"github.com/pawl-go/pawl/cmd/pawl/internal/program"
)

// A group is the MCP server's command and its descendants. Windows terminates them when the proxy stops them or dies.
type group struct {
	tree   *program.Tree
	leader *os.Process
}

func startGroup(cmd *exec.Cmd) (*group, error) {
	cmd.SysProcAttr.CreationFlags |= windows.CREATE_NEW_PROCESS_GROUP // it doesn't get Ctrl-C
	tree, err := program.StartInJob(cmd,
		windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE|windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK)
	if err != nil {
		return nil, err
	}
	return &group{tree: tree, leader: cmd.Process}, nil
}

// wait waits for the command to exit, and describes its exit status.
func (g *group) wait() string {
	state, err := g.leader.Wait()
	if err != nil {
		return err.Error()
	}
	return state.String()
}

// reclaimTerminal does nothing, because all processes of a console can read from it.
func (*group) reclaimTerminal() {}

// stop terminates all of the group's processes.
func (g *group) stop() { g.tree.Close() }

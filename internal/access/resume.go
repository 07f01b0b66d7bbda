package access

import (
	"cmp"
	"context"
	"strings"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// ResumeTask takes over the caller's own tool call if it has stalled. Operations of other kinds can belong to a handler or a worker,
// whose outcomes their callers must not report.
func (s *Session) ResumeTask(ctx context.Context, operationID string, from api.From) (r api.Resumed, _ error) {
	caller, err := s.caller(Execute, from.Caller)
	id, wrong := parseID(operationID)
	if err = cmp.Or(err, wrong); err != nil {
		return r, err
	}
	k, err := s.find(ctx, id)
	switch o := k.Operation; {
	case err != nil || o == nil || k.Request == nil || !o.Caller.SameIdentity(caller) || !strings.HasPrefix(o.Intent.Kind, api.ToolKinds): // [S1]
		return r, cmp.Or(err, rules.NotFound())
	case o.Status.Settled():
		r.SettledFor = max(0, k.Now.Sub(o.SettledAt).Milliseconds())
	default:
		watch := wait.Start()
		if task, taken := s.gates.tasks.ResumeTask(ctx, k); taken {
			r.Task = new(viewTask(task, watch))
		}
	}
	return r, nil
}

package toolcall

import (
	"context"
	"time"
)

// This file decides when a process may run a call that another process received [T6]. That process goes first, because
// its MCP server may have state that the call depends on, and only its client can cancel the call or answer the tool.
// There is no heartbeat: a process counts as gone if it leaves a call unstarted that nothing blocks.

// adoptionGrace is how long a call must have been free to start before another process adopts it.
const adoptionGrace = 5 * time.Second

// ClientConnected declares that the process lives only as long as one client's session. Such a session may only list
// the tools, and its end would kill a running tool, so the holder adopts no call until it has received one.
func (h *Holder) ClientConnected() { h.hasOwnClient.Store(true) }

// isIdleSession reports whether the process belongs to a client that has made no call that requires approval.
func (h *Holder) isIdleSession() bool { return h.hasOwnClient.Load() && !h.hasReceivedCall.Load() }

// probeBeforeFirstCall is like probeTool, but fails in an idle session. It checks that last, because the client can
// connect during the probe.
func (h *Holder) probeBeforeFirstCall(j *job) (tool, error) {
	t, err := h.probeTool(j)
	if err == nil && h.isIdleSession() {
		return t, errReceiverStopped()
	}
	return t, err
}

// resumeExitedSession keeps together the calls that an agent left behind when it exited. If call repeats one of them,
// the others run in its server too, because they can depend on that server's state, such as an open transaction [T6].
// The store has no session ID, so the calls of one session are those with the same agent and time of exit.
func (h *Holder) resumeExitedSession(ctx context.Context, call parsedCall) error {
	isRepeated := func(j *job) bool { return j.name == call.name && !hasStarted(j.status().request) }
	for _, repeated := range h.sortedJobs(isRepeated) {
		q, err := h.scanQueue(ctx, repeated) // a job's own copy can be older than the exit
		if err != nil {
			return err
		}
		left := q[repeated.operationID]
		if left.ExitedAt.IsZero() {
			continue
		}
		for _, r := range q.sorted() {
			j := h.jobOf(r.OperationID)
			hasSameExit := r.Agent == left.Agent && r.ExitedAt.Sub(left.ExitedAt).Abs() <= disconnectTimeout
			if j == nil || !hasSameExit || hasStarted(r) || !j.moveToSession(call) || j == repeated {
				continue
			}
			// Remove the record of the exit, so that the next exit gives all of the calls the same time again. If that
			// fails, they still run together in this session.
			_, number := splitRequestID(r.ID)
			_, _ = h.resubmitRequest(ctx, j.action, max(1, number))
		}
	}
	return nil
}

// moveToSession makes j run in the server of call's session. It returns false if j must not run in this process.
func (j *job) moveToSession(call parsedCall) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.attempt.server == nil {
		return false
	}
	j.attempt.server = call.server
	j.attempt.session = call.session
	return true
}

// belongsToLocalSession reports whether j's call was received here, or was moved to a session of this process.
func (j *job) belongsToLocalSession() bool {
	return j.wasReceivedHere() || j.lastClientAttempt().session != nil
}

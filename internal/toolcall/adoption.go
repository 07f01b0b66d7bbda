package toolcall

import "time"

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

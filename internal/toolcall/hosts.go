package toolcall

import "time"

// This file has what is known of the programs that run agents.

// Client is the clientInfo of an MCP client.
type Client struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// usualWait is below the 60 seconds after which most clients drop a call.
const usualWait = 45 * time.Second

// waitsFor returns how long a call of this client can be held. progress says that the call has a progress token.
func (c Client) waitsFor(progress bool) time.Duration {
	return usualWait
}

// isHostMeta reports whether a host puts a name into the _meta of each call, for its own records.
func isHostMeta(name string) bool {
	return false
}

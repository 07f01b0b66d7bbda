package api

// Resumed is the state that a requester needs to resume an AI agent's earlier tool call.
type Resumed struct {
	// Task is set if the operation had stalled. The caller has taken it over and now owns it.
	Task *Task `json:"stalled,omitempty"`

	// SettledFor is the number of milliseconds since the operation reached its final status, on the store's clock.
	SettledFor int64 `json:"settled_for_ms,omitempty"`

	// Answered is true if the outcome is unknown only because the tool responded with an error.
	Answered bool `json:"answered,omitzero"`

	// DeliveredFor is the number of milliseconds since a proxy first returned the result or the tool's error to its
	// client. It is nil if no delivery is recorded.
	DeliveredFor *int64 `json:"delivered_for_ms,omitempty"`
}

package toolcall

import (
	"encoding/json/jsontext"
	"slices"
	"sync"

	"github.com/pawl-go/pawl/internal/wait"
)

// A toolResponse is what this process received from a tool.
type toolResponse struct {
	ranHere   bool           // this process called the tool, so delivering the response isn't a replay
	result    jsontext.Value // nil if there is none
	rpcError  *Error
	evicted   bool // result or rpcError was dropped to stay within maxUndeliveredBytes
	overtaken bool // another call of the same caller has run since
}

func (r toolResponse) size() int {
	if r.rpcError != nil {
		return len(r.rpcError.Message) + len(r.rpcError.Data)
	}
	return len(r.result)
}

func (r toolResponse) succeeded() bool {
	members := Fields(r.result)
	return isResult(members) && !DecodeOrZero[bool](members["isError"])
}

// Limits on a deliveryTracker's memory. Beyond them, the oldest calls get the stored record instead.
const (
	maxUndelivered      = 1000
	maxUndeliveredBytes = 32 << 20
	maxEndedDialogs     = 100
)

// A deliveryTracker tracks which outcomes this process still owes the agent, and which it has recently delivered. That
// determines whether an identical call is only collecting an outcome.
//
// It also caches each undelivered response in full, because the store keeps only 64 KiB of a result, and only the text
// of an error. The zero value is ready to use.
type deliveryTracker struct {
	mu       sync.Mutex
	pending  []pendingDelivery // oldest first
	receipts []receipt         // recent deliveries, oldest first
	dialogs  []endedDialog     // oldest first
}

// An endedDialog has the questions of a tool that has ended, for a client that replays its answers.
type endedDialog struct {
	operationID string
	dialog      *dialog
}

// A receipt records that this process has returned an outcome to a call.
type receipt struct {
	operationID string
	success     bool // if false, the operation can still succeed later, which needs its own delivery
	age         wait.Stopwatch
}

// A pendingDelivery is an outcome that no call has collected. Its response is zero until this process calls the tool.
type pendingDelivery struct {
	operationID string
	caller      identity
	toolResponse
}

// markPending records that the agent was instructed to call again for an operation's outcome.
func (u *deliveryTracker) markPending(operationID string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.index(operationID) < 0 {
		u.add(pendingDelivery{operationID: operationID})
	}
}

// saveResponse caches a tool's response for the next identical call. It marks the caller's other cached responses as
// overtaken.
func (u *deliveryTracker) saveResponse(operationID string, caller identity, r toolResponse) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.remove(operationID)
	for i, d := range u.pending {
		if d.ranHere && d.caller == caller {
			u.pending[i].overtaken = true
		}
	}
	u.add(pendingDelivery{operationID: operationID, caller: caller, toolResponse: r})
}

func (u *deliveryTracker) saveDialog(operationID string, d *dialog) {
	u.mu.Lock()
	defer u.mu.Unlock()
	kept := u.dialogs[max(0, len(u.dialogs)+1-maxEndedDialogs):]
	u.dialogs = append(kept, endedDialog{operationID: operationID, dialog: d})
}

// dialogOf returns an operation's latest saved dialog, or nil.
func (u *deliveryTracker) dialogOf(operationID string) *dialog {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, ended := range slices.Backward(u.dialogs) {
		if ended.operationID == operationID {
			return ended.dialog
		}
	}
	return nil
}

func (u *deliveryTracker) isPending(operationID string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.index(operationID) >= 0
}

// receiptOf returns the first delivery of an operation's latest outcome by this process, if there was one.
func (u *deliveryTracker) receiptOf(operationID string) (_ receipt, found bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	i := slices.IndexFunc(u.receipts, func(r receipt) bool { return r.operationID == operationID })
	if i < 0 {
		return receipt{}, false
	}
	return u.receipts[i], true
}

// addReceipt records a delivery, unless the same outcome was delivered before. The caller must hold mu.
func (u *deliveryTracker) addReceipt(operationID string, success bool) {
	same := func(r receipt) bool { return r.operationID == operationID }
	if i := slices.IndexFunc(u.receipts, same); i >= 0 && u.receipts[i].success == success {
		return
	}
	u.receipts = slices.DeleteFunc(u.receipts, same)
	kept := u.receipts[max(0, len(u.receipts)+1-maxUndelivered):]
	u.receipts = append(kept, receipt{operationID: operationID, success: success, age: wait.Start()})
}

// takeResponse records a delivery, and removes and returns the cached response, so that only one call receives it. A
// late success stays cached until the store has recorded it too.
func (u *deliveryTracker) takeResponse(operationID string, recordedAsSuccess bool) toolResponse {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.addReceipt(operationID, recordedAsSuccess)
	i := u.index(operationID)
	if i < 0 || !recordedAsSuccess && u.pending[i].succeeded() {
		return toolResponse{}
	}
	r := u.pending[i].toolResponse
	u.remove(operationID)
	return r
}

func (u *deliveryTracker) index(operationID string) int {
	return slices.IndexFunc(u.pending, func(d pendingDelivery) bool { return d.operationID == operationID })
}

func (u *deliveryTracker) remove(operationID string) {
	u.pending = slices.DeleteFunc(u.pending, func(d pendingDelivery) bool { return d.operationID == operationID })
}

// add appends d, and evicts the oldest entry or payloads that exceed the limits. The caller must hold mu.
func (u *deliveryTracker) add(d pendingDelivery) {
	if len(u.pending) == maxUndelivered {
		u.pending = slices.Delete(u.pending, 0, 1)
	}
	u.pending = append(u.pending, d)
	size := 0
	for i, d := range slices.Backward(u.pending) {
		size += d.size()
		if size > maxUndeliveredBytes && d.size() > 0 {
			u.pending[i].evicted = true
			u.pending[i].result = nil
			u.pending[i].rpcError = nil
		}
	}
}

package sdk

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
)

func concurrencyScenarios() []scenario {
	return []scenario{
		{name: "a worker with 2 slots runs 2 of 5 actions at once", play: func(w *fixture) { w.fillSlots(2, 5) }},
		{name: "a worker with 20 slots runs 20 actions at once", play: func(w *fixture) { w.fillSlots(20, 20) }},
		{name: "a worker with 1000 slots requests what a server accepts", play: func(w *fixture) { w.fillSlots(1000, 1) }},
	}
}

// fillSlots approves some actions, and starts a worker. The provider responds only when the worker has used all slots
// or started all actions.
func (w *fixture) fillSlots(concurrency, actions int) {
	w.provider.isShared = true
	a := w.open(setup{})
	for i := range actions {
		w.want(a.do(command{Do: "ask", ID: fmt.Sprint(i)}), "waiting")
		w.check(w.answer("bob", fmt.Sprint(i), true))
	}
	var unreported atomic.Int64 // the tasks that the worker has received
	w.proxy.set(func(x *exchange) *response {
		if x.step == "report" {
			unreported.Add(-1)
		}
		if x.step != "recover" {
			return x.forward()
		}
		var request struct{ Limit int64 }
		err := json.Unmarshal(x.body, &request)
		if free := int64(concurrency) - unreported.Load(); err != nil || request.Limit > min(free, 100) {
			w.provider.violate(fmt.Sprintf("the worker requested %d tasks with %d free slots", request.Limit, free))
		}
		forwarded := x.forward()
		var list struct{ Tasks []json.RawMessage }
		if forwarded != nil && json.Unmarshal(forwarded.body, &list) == nil {
			unreported.Add(int64(len(list.Tasks)))
		}
		return forwarded
	})
	released := make(chan struct{})
	w.provider.stubAll(func(message) (command, bool) {
		select {
		case <-released:
		case <-w.ctx.Done():
		}
		return command{}, false
	})
	w.want(a.do(command{Do: "worker", Concurrency: concurrency}), "nothing")
	w.waitUntil("the slots are taken", func() bool {
		return len(w.provider.callsOf("perform")) == min(concurrency, actions)
	})
	close(released)
	w.waitUntil("all actions have run", func() bool { return w.provider.refundCount() == actions })
}

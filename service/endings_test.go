package service_test

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/endingtest"
)

// startTask admits a task with a call permit. It returns the operation's ID, and a function that reports an outcome.
func (s *server) startTask(key string) (id string, report func(status int, outcome string) response) {
	task := s.want(201, rootToken, "POST /v1/tasks", bodyFor("key", key, intent("x")))
	id = task.str("operation.id")
	return id, func(status int, outcome string) response {
		s.t.Helper()
		body := `{"token":"` + task.str("task.token") + `","outcome":` + outcome + `}`
		return s.want(status, rootToken, "POST /v1/tasks/"+id+"/report", body)
	}
}

func TestWorkerReportsARateLimit(t *testing.T) { // [G6]
	s := newServer(t)
	_, report := s.startTask("k")
	report(400, `{"status":"unknown","try_later":true}`)
	report(400, `{"status":"not_sent","retry_after_ms":1000}`)
	report(400, `{"status":"not_sent","try_later":true,"retry_after_ms":-1}`)
	report(400, `{"status":"not_sent","try_later":true,"provider_id":"re_1"}`)
	report(200, `{"status":"not_sent","try_later":true,"retry_after_ms":9007199254740991}`)
	recoverAfter := func(d time.Duration) []response {
		s.advance(d)
		return s.want(200, noLimitToken, "POST /v1/tasks/recover", `{"kinds":["credit.create"],"limit":9}`).tasks()
	}
	if early := recoverAfter(59 * time.Minute); len(early) > 0 {
		t.Errorf("the task is due before its delay has passed: %v", early)
	}
	if due := recoverAfter(8 * time.Minute); len(due) != 1 || due[0].get("task.overdue") != nil {
		t.Errorf("after the longest delay, got %v", due)
	}
}

func TestOperatorConfirmsNoEffect(t *testing.T) { // [X6]
	s := newServer(t)
	id, report := s.startTask("k")
	report(200, `{"status":"needs_reconciliation","reason":"lost"}`)
	route := "POST /v1/operations/" + id + "/resolution"
	const confirmation = `{"outcome":{"status":"failed"},"reason":"ticket 7",` +
		`"caller":{"principal":"olga"},"no_effect":true`
	s.want(409, rootToken, route, confirmation+`}`)
	s.advance(10 * time.Minute)
	s.want(400, rootToken, route, confirmation+`,"may_still_run":true}`)
	r := s.want(200, rootToken, route, confirmation+`}`)
	if r.get("no_effect") != true || r.get("may_have_been_called") != true || r.str("next_step") != "correct" {
		t.Errorf("got %s", r.text)
	}
	s.want(201, rootToken, "POST /v1/tasks", bodyFor("key", "k", intent("x"), `"revision":2`))
}

func TestEventOfAReturnedRefundIsAReversal(t *testing.T) {
	s := newServer(t)
	id, report := s.startTask("k")
	report(200, `{"status":"succeeded","result":"re_1"}`)
	s.want(200, rootToken, "POST /v1/operations/"+id+"/observations",
		`{`+intent("x")+`,"outcome":{"status":"failed","reason":"returned"},"caller":{"principal":"bank"}}`)
	if n := s.reversals.Load(); n != 1 {
		t.Errorf("%d events are reversals", n)
	}
}

func TestMaybeDoneIsItsOwnProblem(t *testing.T) { // [G11]
	s := newServer(t)
	id, report := s.startTask("k")
	report(400, `{"status":"unknown","best_effort":true}`)
	endingtest.EndAsMaybeDone(t, s.store, id)
	if r := report(200, `{"status":"needs_reconciliation","best_effort":true}`); r.str("status") != "maybe_done" {
		t.Errorf("a repeated report gets %s", r.text)
	}
	r := s.want(424, rootToken, "POST /v1/operations", bodyFor("key", "k", intent("x")))
	if r.str("type") != "/problems/maybe-done" || r.str("operation.next_step") != "stop" {
		t.Errorf("got %s", r.text)
	}
}

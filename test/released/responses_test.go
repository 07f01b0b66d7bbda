package released

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// requests lists one request per line: the expected status, the path, and the body. $ID and $TOKEN refer to the last
// task. A line that ends with $ATTEMPT sends the Pawl-Attempt header, always with the same value.
const requests = `200 /healthz
200 /readyz
404 /v1/nothing
400 /v1/grants {}
201 /v1/grants {"id": "a", "for": {"principal": "alice"}, $INTENT, "lifetime": "1h"}
200 /v1/grants {"id": "a", "for": {"principal": "alice"}, $INTENT, "lifetime": "1h"}
422 /v1/grants {"id": "a", "for": {"principal": "alice"}, $OTHER}
404 /v1/status {"under": {"grant": "a"}}
403 /v1/tasks {"under": {"grant": "a"}, $OTHER}
201 /v1/tasks {"under": {"grant": "a"}, "start": false}
409 /v1/tasks {"under": {"grant": "a"}}
200 /v1/tasks/$ID/start {"token": "$TOKEN"}
200 /v1/tasks/$ID/report {"token": "$TOKEN", "outcome": {"status": "succeeded", "result": "cr_1"}}
409 /v1/tasks/$ID/start {"token": "$TOKEN"}
409 /v1/revocations {"under": {"grant": "a"}, "reason": "too late"}
200 /v1/operations {"under": {"grant": "a"}}
200 /v1/status {"under": {"grant": "a"}}
200 /v1/operations/$ID/observations {$INTENT, "outcome": {"status": "succeeded", "result": "cr_2"}}
200 /v1/operations/$ID?wait=1s
200 /v1/operations/$ID/history
201 /v1/grants {"id": "b", "for": {"principal": "alice"}, $INTENT, "signed": true}
200 /v1/revocations {"under": {"grant": "b"}, "reason": "a mistake"}
404 /v1/revocations {"under": {"grant": "none"}, "reason": "a mistake"}
201 /v1/tasks {"under": {"key": "c"}, $INTENT, "start": true}
422 /v1/tasks {"under": {"key": "c"}, $OTHER}
200 /v1/tasks/$ID/report {"token": "$TOKEN", "outcome": {"status": "failed", "reason": "no funds"}}
201 /v1/tasks {"under": {"key": "d"}, $INTENT, "start": true, "caller": {"principal": "bob", "tenant": "acme", "identity_provider": "login", "scopes": ["s"], "generation": "1"}}
404 /v1/operations/$ID
200 /v1/operations?status=admitted&kind=k
200 /v1/tasks/$ID/report {"token": "$TOKEN", "outcome": {"status": "needs_reconciliation", "reason": "lost"}}
409 /v1/operations/$ID/resolution {"outcome": {"status": "failed"}, "reason": "not found"}
200 /v1/operations/$ID/resolution {"outcome": {"status": "succeeded", "result_base64": "/wA="}, "reason": "found"}
200 /v1/operations/$ID/history
200 /v1/tasks/recover {"kinds": ["k"], "limit": 1}
200 /v1/operations?limit=3
200 /v1/operations?grant=a`

// approvalRequests are like requests. A path can begin with the person who sends it, and $SEEN is the last value seen.
const approvalRequests = `400 /v1/approvals {}
403 /v1/approvals {"id": "a", $INTENT}
403 /v1/grants {"id": "a", "for": {"principal": "alice"}, $LARGE}
200 /v1/approvals {"id": "small", $SMALL}
202 /v1/approvals {"id": "a", $LARGE, "why": "parcel lost", "wait": "1ms"}
422 /v1/approvals {"id": "a", $SMALL}
403 /v1/tasks {"under": {"grant": "none"}}
404 /v1/approvals/none
200 /v1/approvals/a
200 bob/v1/approvals?status=waiting&kind=payout
200 bob/v1/approvals/a
400 bob/v1/answers {"seen": "$SEEN"}
410 carol/v1/answers {"seen": "$SEEN", "approve": true}
200 bob/v1/answers {"seen": "$SEEN", "approve": true, "why": "checked"}
200 carol/v1/approvals/a
200 carol/v1/answers {"seen": "$SEEN", "approve": true}
200 /v1/approvals {"id": "a", $LARGE}
200 /v1/grants/unused
201 /v1/tasks {"under": {"grant": "a"}}
409 /v1/withdrawals {"id": "a"}
200 /v1/tasks/$ID/report {"token": "$TOKEN", "outcome": {"status": "succeeded", "result": "cr_1"}}
200 /v1/approvals/a
200 /v1/operations/$ID/history
202 /v1/approvals {"id": "b", $LARGE}
200 bob/v1/approvals/b
200 bob/v1/answers {"seen": "$SEEN", "approve": false, "why": "not today"}
409 /v1/approvals {"id": "b", $LARGE}
202 /v1/approvals {"id": "c", "intent": {"kind": "mcp.call", "details": {}}}
200 bob/v1/approvals/c
403 /v1/answers {"seen": "$SEEN", "approve": true}
200 bob/v1/answers {"seen": "$SEEN", "approve": true}
201 /v1/tasks {"under": {"grant": "c"}}
200 /v1/tasks/$ID/report {"token": "$TOKEN", "outcome": {"status": "failed", "reason": "no funds"}}
200 /v1/tasks/$ID/resume {}
202 /v1/approvals {"id": "d", $LARGE}
200 /v1/withdrawals {"id": "d", "why": "a mistake"}
200 bob/v1/approvals?limit=2
200 /v1/approvals.csv
200 /v1/operations.csv`

// responses returns a server's actual responses to the requests, because the OpenAPI document could be wrong.
func responses(t *testing.T, binary string) apiSurface {
	return recordResponses(t, serve(t, binary, deploy(t, binary, "sqlite:pawl.db", plainConfig)), requests)
}

func approvalResponses(t *testing.T, binary string) apiSurface {
	return recordResponses(t, serve(t, binary, deploy(t, binary, "sqlite:pawl.db", approvalsConfig)), approvalRequests)
}

func recordResponses(t *testing.T, s *server, lines string) apiSurface {
	f := apiSurface{}
	var task response
	var seen string
	for i, line := range strings.Split(lines, "\n") {
		want, request, _ := strings.Cut(line, " ")
		attempt := ""
		if rest, found := strings.CutSuffix(request, " $ATTEMPT"); found {
			request, attempt = rest, "the-attempt-of-this-test"
		}
		name := fmt.Sprintf("request %02d, %s: ", i+1, strings.Fields(request)[0])
		request = strings.NewReplacer(
			"$ID", task.Operation.ID,
			"$TOKEN", task.Task.Token,
			"$SEEN", seen,
			"$INTENT", `"intent": {"kind": "k", "details": {"n": 1}}`,
			"$OTHER", `"intent": {"kind": "k", "details": {}}`,
			"$SMALL", payout(autoAmount),
			"$LARGE", payout(twoApproverAmount),
		).Replace(request)
		person, request, _ := strings.Cut(request, "/")
		path, body, _ := strings.Cut("/"+request, " ")
		if strings.HasSuffix(path, "/resume") {
			time.Sleep(2 * time.Millisecond) // Both versions omit settled_for_ms while it is 0.
		}
		r := s.sendAttempt(attempt, cmp.Or(person, "alice"), path, body)
		if strconv.Itoa(r.code) != want {
			t.Errorf("%sgot %v, want the status %s", name, r, want)
		}
		if r.Task.Token != "" {
			task = r
		}
		if r.Seen != "" {
			seen = r.Seen
		}
		r.header.Del("Content-Length") // a longer response has none
		for header := range r.header {
			f[name+header] = ""
		}
		f[name+"Content-Type"] = r.header.Get("Content-Type")
		if strings.HasSuffix(path, ".csv") {
			f.addColumns(name, r.body)
		} else {
			f.add(name, decode[any](t, r.body))
		}
	}
	return f
}

// addColumns adds the name and the position of each column of a CSV export.
func (f apiSurface) addColumns(name, export string) {
	header, _, _ := strings.Cut(export, "\n")
	for i, column := range strings.Split(strings.TrimSpace(header), ",") {
		f[fmt.Sprintf("%scolumn %d", name, i+1)] = column
	}
}

package console_test

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func commandIntent(words ...string) api.Intent {
	return api.Intent{Kind: "command.run", Details: must.Value(json.Marshal(map[string]any{"command": words}))}
}

// withMixedActions adds pending commands, SQL, tool calls, and refunds. The request restart-11 has ten duplicates.
func (s *site) withMixedActions() *site {
	s.addTeam()
	restart := commandIntent("kubectl", "--context", "production", "rollout", "restart", "deployment/api")
	for n := 1; n <= 10; n++ {
		id := fmt.Sprint("restart-", n)
		s.ask(requesterID(1), id, restart, "")
		s.answer("dana", id, n != 1, "")
		if n != 1 {
			task := must.Value(s.as(requesterID(1)).AdmitTask(s.Context(), api.TaskRequest{
				Request: api.Request{Under: api.Under{"grant": id}, Intent: &restart},
			}))
			outcome := api.Outcome{Status: api.Succeeded}
			if n == 9 {
				outcome = api.Outcome{Status: api.Failed, Reason: "the cluster was unreachable"}
			}
			must.Value(s.as(requesterID(1)).ReportTask(s.Context(), task.Operation.ID,
				api.TaskReport{Token: task.Task.Token, Outcome: outcome}))
		}
		s.clock.Advance(24 * time.Hour)
	}
	intent := func(kind, details string) api.Intent { return api.Intent{Kind: kind, Details: []byte(details)} }
	for n, r := range []struct {
		id, why string
		intent  api.Intent
	}{
		{"SUP-4101", "Charged twice", cardRefund(9311, "eur", "O-88003")},
		{"restart-11", "Picks up the new certificate", restart},
		{"deploy-4f2a91c", "Release 2.14", commandIntent("helm", "upgrade", "shop", "./chart", "--set", "image.tag=4f2a91c")},
		{"migrate-0042", "Adds gift notes", intent("sql.run", `{"sql":"ALTER TABLE orders\n  ADD COLUMN gift_note text;\n"}`)},
		{"merge-812", "", intent("mcp.urgent", `{"arguments":{"number":812},"server":"github","tool":"merge_pull_request"}`)},
		{"OPS-311", "Stuck since the outage", commandIntent("psql", "-c", "DELETE FROM jobs WHERE state = 'stuck'")},
		{"SUP-4102", "Outage on 12 March", credit()},
		{"infra-9c1e07b", "Adds a read replica", commandIntent("tofu", "apply", "9c1e07b.tfplan")},
		{"OPS-312", "The disk is almost full", commandIntent("bash", "-ec", "cd /var/log/shop\nrm -- *.gz")},
		{"SUP-4103", "Wrong size, returned unopened", cardRefund(31274, "eur", "O-88012")},
	} {
		s.ask(requesterID(n), r.id, r.intent, r.why)
		s.clock.Advance(3 * time.Minute)
	}
	return s
}

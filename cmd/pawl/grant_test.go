package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestListsFollowTheirCursorsPastEmptyPages(t *testing.T) {
	for command, field := range map[string]string{"grants": "grants", "approvals --search ticket": "approvals"} {
		var pages atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if page := pages.Add(1); page < 8 {
				fmt.Fprintf(w, `{%q: [], "next": "after-%d"}`, field, page)
			} else {
				fmt.Fprintf(w, `{%q: [{"id": "ticket-42"}]}`, field)
			}
		}))
		defer server.Close()
		d := &deployment{T: t, dir: t.TempDir()}
		output := d.run("PAWL_TOKEN=" + strings.Repeat("t", 32) + " pawl " + command + " --json --server " + server.URL)
		if !strings.Contains(output, "ticket-42") {
			t.Errorf("after %d pages, pawl %s printed %s", pages.Load(), command, output)
		}
	}
}

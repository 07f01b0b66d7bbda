package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/internal/testkit/retrytest"
)

// Of 50 requests for each grant on two servers, at most one may perform the action, even though one server is killed
// halfway through [A2].
func TestServe_ConcurrentRequestsUseGrantOnce(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) { race(t, "sqlite:pawl.db") })
	t.Run("postgres", func(t *testing.T) {
		race(t, pgtest.Start(t, pgtest.NewestVersion(t), nil).Database(t))
	})
}

func race(t *testing.T, store string) {
	const grants, racers = 20, 50
	dir := t.TempDir()
	var servers []*deployment
	for range 2 {
		d := &deployment{T: t, dir: dir}
		d.write("app.token", "0123456789abcdef")
		d.write("pawl.yaml", "store: "+store+"\nlisten: 127.0.0.1:0\ncredentials:\n"+
			"  app: {token_file: app.token, rights: [issue, execute], principal: alice}\n")
		d.start()
		servers = append(servers, d)
	}
	postOnce := func(d *deployment, path, body string, args ...any) int {
		r, err := http.NewRequestWithContext(context.WithoutCancel(t.Context()),
			http.MethodPost, d.url+path, strings.NewReader(fmt.Sprintf(body, args...)))
		if err != nil {
			t.Error(err)
			return 0
		}
		r.Header.Set("Authorization", "Bearer 0123456789abcdef")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return 0 // this server is dead
		}
		defer response.Body.Close()
		return response.StatusCode
	}
	post := func(d *deployment, path, body string, args ...any) (status int) {
		retrytest.While(func() bool {
			status = postOnce(d, path, body, args...)
			return status == http.StatusServiceUnavailable
		})
		return status
	}
	for g := range grants {
		const grant = `{"id": "ticket-%d", "for": {"principal": "alice"}, "intent": {"kind": "k", "details": {}}}`
		if status := post(servers[0], "/v1/grants", grant, g); status != 201 && status != 200 { // a retry can get 200
			t.Fatalf("issuing a grant: status %d", status)
		}
	}
	var admissions [grants]atomic.Int64
	var racing sync.WaitGroup
	for i := range grants * racers {
		g, d := i/racers, servers[i%2]
		if i == grants*racers/2 {
			if err := servers[0].Process.Kill(); err != nil {
				t.Fatal(err)
			}
		}
		racing.Go(func() {
			if post(d, "/v1/tasks", `{"under": {"grant": "ticket-%d"}}`, g) == 201 {
				admissions[g].Add(1)
			}
		})
	}
	racing.Wait()
	for g := range grants {
		// A first use whose response died with the server is a use too.
		if again := post(servers[1], "/v1/tasks", `{"under": {"grant": "ticket-%d"}}`, g); again != 409 ||
			admissions[g].Load() > 1 {
			t.Errorf("ticket-%d was used %d times, and then the status is %d", g, admissions[g].Load(), again)
		}
	}
}

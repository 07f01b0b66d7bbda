package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestFormsRequestAndApproveCredits(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("FIRST_RUN", "1")
	err := run(t.Context(), "password", func(h http.Handler) error {
		send := func(user, form, want string) string {
			t.Helper()
			r, w := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(form)), httptest.NewRecorder()
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.SetBasicAuth(user, "password")
			h.ServeHTTP(w, r)
			found := regexp.MustCompile(want).FindStringSubmatch(w.Body.String())
			if found == nil {
				t.Fatalf("%s sent %q, and got no %s in: %s", user, form, want, w.Body)
			}
			return found[len(found)-1]
		}
		const ask, seen = "do=ask&account=A-1187&why=<i>&amount=", `name=seen value="(.+?)"`
		send("alice", ask+"20.00&ticket=small", "small is <b>succeeded")
		send("alice", ask+"900.00&ticket=large", "large is <b>waiting.*&lt;i")
		send("alice", "do=approve&seen="+send("bob", "", seen), "refused")
		send("bob", "do=approve&seen="+send("bob", "", seen), "already approved by you")
		send("carol", "do=approve&seen="+send("carol", "", seen), "large is <b>(approved|admitted|succeeded)")
		send("alice", ask+"250.00&ticket=wrong", "Withdraw")
		send("bob", "do=deny&seen="+send("bob", "", seen), "wrong is <b>denied")
		send("alice", ask+"250.00&ticket=found", "Withdraw")
		send("alice", "do=withdraw&ticket=found", "found is <b>withdrawn")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

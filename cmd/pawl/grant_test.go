package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestGrantsStopsEarly_AndSaysHowToContinue(t *testing.T) {
	var pages atomic.Int32
	allGrantsAreUsed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"grants": [], "next": "after-%d"}`, pages.Add(1))
	}))
	defer allGrantsAreUsed.Close()
	d := &deployment{T: t, dir: t.TempDir()}
	output := d.run("PAWL_TOKEN=" + strings.Repeat("t", 32) + " pawl grants --server " + allGrantsAreUsed.URL + " 2>&1")
	advice := fmt.Sprint("to continue, add --cursor after-", maxGrantPages)
	if pages.Load() != maxGrantPages || !strings.Contains(output, advice) {
		t.Errorf("after %d pages, the output is %s", pages.Load(), output)
	}
}

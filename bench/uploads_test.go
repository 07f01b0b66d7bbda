package bench

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// BenchmarkUploads measures the peak memory of a process with an in-memory store, while eight clients each upload
// 50 MB through the middleware. It needs Linux.
func BenchmarkUploads(b *testing.B) {
	program := absolute(b, "testdata", "shop", "main.go")
	memory, elapsed := uploads(b, releasedtest.BuildProgram(b, releasedtest.Root(b), program, "shop"))
	progress("The uploads took %.1f s, with at most %.0f MB of memory.", elapsed.Seconds(), memory)
	if memory > 100 {
		b.Errorf("the uploads needed %.0f MB; the limit is 100", memory)
	}
}

// uploads sends eight bodies of 50 MB at the same time, and returns the peak of the server's resident memory.
func uploads(b *testing.B, shop string) (megabytes float64, elapsed time.Duration) {
	server := exec.CommandContext(b.Context(), shop)
	server.Stderr = os.Stderr
	input, err := server.StdinPipe()
	must.Succeed(b, err)
	output, err := server.StdoutPipe()
	must.Succeed(b, err)
	must.Succeed(b, server.Start())
	defer func() {
		must.Succeed(b, input.Close())
		must.Succeed(b, server.Wait())
	}()
	var url string
	_, err = fmt.Fscanln(output, &url)
	must.Succeed(b, err)

	body := bytes.Repeat([]byte("x"), 50e6)
	start := time.Now()
	var all sync.WaitGroup
	for n := range 8 {
		all.Go(func() {
			if err := upload(url, strconv.Itoa(n), body); err != nil {
				b.Error(err)
			}
		})
	}
	all.Wait()
	elapsed = time.Since(start)

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.Process.Pid))
	must.Succeed(b, err)
	kib, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
	must.Succeed(b, err)
	return kib * 1024 / 1e6, elapsed
}

func upload(url, key string, body []byte) error {
	r, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Idempotency-Key", key)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	size, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if string(size) != strconv.Itoa(len(body)) {
		return fmt.Errorf("got %d %s", response.StatusCode, size)
	}
	return nil
}

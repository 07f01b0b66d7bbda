package config

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/pawl-go/pawl/timings"
)

// The steps are those of "Graceful shutdown" in docs/reference/server.md.
func TestGracePeriodsCoverDefaultShutdown(t *testing.T) {
	const (
		stopSender  = 62 * time.Second // webhook: sendLease, and then releaseTurn
		closeStore  = 61 * time.Second // mongostore, the slowest: defaultCommandTimeout, and then Disconnect
		flushTraces = 2 * time.Second  // server.startTracing
	)
	c, err := Load(write(t, validConfig), nil)
	if err != nil {
		t.Fatal(err)
	}
	closeGate := timings.Timings{}.Filled().RecoveryLease
	longest := max(c.ShutdownDelay+c.ShutdownTimeout, stopSender) + closeGate + closeStore + flushTraces
	for file, pattern := range map[string]string{
		"deploy/kubernetes.yaml":      `terminationGracePeriodSeconds: (\d+)`,
		"deploy/compose/compose.yaml": `stop_grace_period: (\d+)s`,
		"deploy/pawl.service":         `TimeoutStopSec=(\d+)`,
		"docs/operating/docker.md":    `--stop-timeout (\d+)`,
		"docs/reference/server.md":    `add up to (\d+) seconds`,
	} {
		text, err := os.ReadFile("../../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
		if found == nil {
			t.Fatalf("%s has no match for %s", file, pattern)
		}
		allowed, err := time.ParseDuration(found[1] + "s")
		if err != nil {
			t.Fatal(err)
		}
		if allowed < longest {
			t.Errorf("%s allows %v, but a shutdown can take %v", file, allowed, longest)
		}
	}
}

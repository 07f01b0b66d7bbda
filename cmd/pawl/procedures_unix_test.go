//go:build unix

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

func TestSystemdReloadFailsOnlyForARejectedFile(t *testing.T) {
	t.Parallel()
	var steps []string
	unit := pagetest.Read(t, "../../deploy/pawl.service")
	execReload := regexp.MustCompile(`(?m)^ExecReload=(?:/usr/local/bin/)?(.*)`)
	for _, match := range execReload.FindAllStringSubmatch(unit, -1) {
		steps = append(steps, match[1])
	}
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("app.token", tokenOf("app"))
	const valid = "store: sqlite:pawl.db\nlisten: 127.0.0.1:0\nstrict_kinds: false\n" +
		"credentials: {app: {token_file: app.token, rights: [execute], principal: app}}\n"
	d.write("pawl.yaml", valid)
	d.start()
	reload := fmt.Sprintf("export MAINPID=%d PAWL_CONFIG=pawl.yaml; %s", d.Process.Pid, strings.Join(steps, " && "))
	for _, c := range []struct {
		text, log string
		code      int
	}{
		{text: "approvals: [{kind: pay}]", log: "pawl: the approval rules have changed"},
		{text: "listn: x", log: "pawl: the configuration can't be reloaded", code: 78},
		{text: "approvals: [{kind: pay, answer_within: 1440h}]", log: "pawl: the configuration can't be", code: 78},
		{text: "signing_keys: missing.keys", log: "pawl: the configuration can't be reloaded", code: 78},
	} {
		d.write("pawl.yaml", valid+c.text)
		wantShell(t, d.dir, reload, c.code)
		if kinds := d.awaitLog(c.log)["kinds"]; c.code == 0 && fmt.Sprint(kinds) != "[pay]" {
			t.Errorf("the log names the kinds %v", kinds)
		}
	}

	d.write("pawl.yaml", valid)
	check := steps[len(steps)-1] + " --config pawl.yaml --store "
	wantShell(t, d.dir, check+"postgres://127.0.0.1:1/pawl", 0)
	d.write("pawl.yaml", valid+"approvals: [{kind: pay, answer_within: 1440h}]")
	wantShell(t, d.dir, "pawl migrate --create --store sqlite:long.db --adopt-timings MaxGrantLifetime=90d", 0)
	wantShell(t, d.dir, check+"sqlite:long.db", 0)
}

func TestDockerUpgradeNeedsTheExistingStore(t *testing.T) {
	t.Parallel()
	_, upgrade, _ := strings.Cut(pagetest.Read(t, "../../docs/operating/docker.md"), "**Upgrade:**")
	migrate := regexp.MustCompile(`pawl migrate[^&\n]*`).FindString(upgrade) + " --store sqlite:pawl.db"
	const run = "pawl run --store sqlite:pawl.db --key v1 --for ci --details {} --kind deploy -- "
	volume, lostVolume := t.TempDir(), t.TempDir()
	wantShell(t, volume, "pawl migrate --create --store sqlite:pawl.db && "+run+"true", 0)
	wantShell(t, volume, migrate+" && "+run+"false", 0, "an earlier run succeeded")
	wantShell(t, lostVolume, migrate, 78, "has no store")
	wantShell(t, lostVolume, "test ! -e pawl.db", 0)
}

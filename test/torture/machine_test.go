//go:build linux

package torture

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// machine is a host for PostgreSQL in a sandbox, with its own network, processes, volume, and clock.
type machine struct {
	*testing.T
	name, address string
	dir           string
	disk          volume
	clock         clock
	script        string // starts its programs
	env           []string
	initCmd       *exec.Cmd
}

// gateway is the test's own address in the sandbox's network.
const gateway = "192.0.2.254"

func needMachinePrograms(t *testing.T) {
	pgtest.Versions(t)
	needtest.Programs(t, "nsenter", "unshare", "setpriv")
	findLibfaketime(t)
}

func findLibfaketime(t *testing.T) (path string) {
	found, _ := filepath.Glob("/usr/lib/*/faketime/libfaketime.so.1")
	if found == nil {
		needtest.Missing(t, "libfaketime isn't installed; see docs/internals/testing.md")
	}
	return found[0]
}

// newMachines returns machines on one bridge. None of them runs yet.
func newMachines(t *testing.T, dir string, major int, names ...string) (all []*machine) {
	shell(t, `ip link add name bridge0 address 02:00:00:00:00:01 type bridge; `+
		`ip address add $1/24 dev bridge0; ip link set bridge0 up`, gateway)
	for i, name := range names {
		m := &machine{T: t, name: name, address: fmt.Sprint("192.0.2.", i+1), dir: filepath.Join(dir, name)}
		m.disk, m.clock = volume{t, m.file("disk")}, clock(m.file("clock"))
		shell(t, `mkdir -p "$1/disk" "$1/bin"; cd "$1"; mount -t tmpfs -o size=2g tmpfs disk; chown 65534 . disk
			ln -s "$4"/* bin; rm bin/postgres
			touch net; unshare --net=net true
			nsenter --net=net sh -ec "ip link add name eth0 type veth peer name to-$2 netns 1
				ip address add $3/24 dev eth0; ip link set eth0 up; ip link set lo up"
			ip link set to-$2 master bridge0 up`, m.dir, name, m.address, pgtest.BinDir(major))
		must.Succeed(t, m.clock.set(0))
		must.Succeed(t, os.WriteFile(m.file("bin/postgres"), fmt.Appendf(nil,
			"#!/bin/sh\nLD_PRELOAD=%q %s=%q "+
				"FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 exec %q \"$@\"\n",
			findLibfaketime(t), clockVariable, m.clock, filepath.Join(pgtest.BinDir(major), "postgres")), 0o755))
		t.Cleanup(func() {
			m.kill()
			if log, _ := os.ReadFile(m.file("log")); t.Failed() {
				t.Logf("the end of the log of %s:\n%s", name, tail(log))
			}
		})
		all = append(all, m)
	}
	return all
}

func (m *machine) file(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) boot() {
	// After a boot, another process can have the ID in PostgreSQL's lock file.
	m.initCmd = exec.Command("nsenter", "--net=net", "sh", "-ec", `exec >>log 2>&1
		mount -t proc proc /proc; mount -t tmpfs tmpfs /dev/shm; rm -f disk/data/postmaster.pid
		exec setpriv --reuid 65534 --regid 65534 --clear-groups sh -c "$0"`, m.script)
	m.initCmd.Dir, m.initCmd.SysProcAttr = m.dir, namespaceAttributes(0)
	m.initCmd.Env = append([]string{
		"PATH=" + m.file("bin") + ":" + os.Getenv("PATH"), "LC_ALL=C", "HOME=" + m.dir,
	}, m.env...)
	must.Succeed(m, m.initCmd.Start())
}

// kill ends all processes of the machine with SIGKILL.
func (m *machine) kill() {
	if m.initCmd != nil {
		_ = m.initCmd.Process.Kill()
		_ = m.initCmd.Wait()
	}
}

// partition drops all packets between the machine and others, without any error: both sides send to a wrong hardware
// address. Nil stands for the test with its instances.
func (m *machine) partition(others ...*machine) (heal func()) {
	neighbors := func(command string) {
		const inside = `nsenter --net="$2" ip neighbor %s dev eth0`
		for _, o := range others {
			if o == nil {
				shell(m.T, fmt.Sprintf(inside, command), gateway, m.file("net"))
				shell(m.T, "ip neighbor "+command+" dev bridge0", m.address)
			} else {
				shell(m.T, fmt.Sprintf(inside, command), o.address, m.file("net"))
				shell(m.T, fmt.Sprintf(inside, command), m.address, o.file("net"))
			}
		}
	}
	neighbors("replace $1 lladdr 02:00:00:00:00:ff")
	return func() { neighbors("delete $1") }
}

const password = "torture"

func dsn(hosts ...string) string {
	return "postgres://postgres:" + password + "@" + strings.Join(hosts, ",") + "/postgres?sslmode=disable"
}

func newPostgreSQL(t *testing.T, dir string) (*run, string, faultPlan) {
	m := newMachines(t, dir, pgtest.NewestVersion(t), "db")[0]
	// Small WAL files that are never reused make a full disk take effect quickly.
	m.script = `[ -d disk/data ] || { initdb -D disk/data -U postgres -A trust -E UTF8 --no-locale --wal-segsize 1
			echo host all all samenet trust >>disk/data/pg_hba.conf; }
		while :; do postgres -D disk/data -h '*' -k '' -c wal_recycle=off -c max_wal_size=64MB -c autovacuum_naptime=5; sleep 0.5; done`
	m.boot()
	p := newProxy()
	r := newRun(t, dsn(m.address))
	r.watch(writeToWAL, m.address)
	return r, dsn(p.listenFor(t, m.address+":5432")), faultPlan{
		small: p.faults(), clocks: []clock{m.clock}, outageGap: 20 * time.Second,
		slowdowns: []fault{r.slowCommits(p.holdCommits)},
		outages: []fault{
			{"database killed", 2, func(*rand.Rand) bool { m.kill(); m.boot(); return true }},
			{"disk full", 1, func(*rand.Rand) bool { // A ballast in tmpfs takes memory, so the volume shrinks first.
				shell(t, `mount -o remount,size=$(($(df -m --output=used "$1" | tail -n 1) + 64))m "$1"`, m.disk.path)
				defer shell(t, `mount -o remount,size=2g "$1"`, m.disk.path)
				return m.disk.fill(r)
			}},
		},
	}
}

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
	"github.com/pawl-go/pawl/internal/testkit/servetest"
)

// TestRemovalWorksWithTheComposeMounts prepares the files as docker.md says, and gives a server the bind mounts of the
// resulting override file. It then removes an approver and a token by replacing their files, and reloads.
func TestRemovalWorksWithTheComposeMounts(t *testing.T) {
	needtest.SecondTier(t, needtest.Deployment)
	needtest.Programs(t, "unshare", "openssl")
	if err := exec.Command("unshare", "--map-root-user", "--mount", "true").Run(); err != nil {
		needtest.Missing(t, "this user can't create a mount namespace: %v", err)
	}
	binary, root := releasedtest.BuildCurrent(t), t.TempDir()
	dir := filepath.Join(root, "deploy/compose")
	must.Succeed(t, os.CopyFS(dir, os.DirFS("../../deploy/compose")))
	env := []string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")}
	command := func(script string) *exec.Cmd {
		c := exec.Command("sh", "-ec", script)
		c.Dir, c.Env = dir, env
		return c
	}
	shell := func(script string) string {
		out, err := command(script).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	page := must.Value(os.ReadFile("../../docs/operating/docker.md"))
	shell("cd ../..\n" + string(regexp.MustCompile("```sh\n(cd deploy/compose\n[^`]*)").FindSubmatch(page)[1]))
	shell(`cd secrets/pawl
openssl rand -hex 32 > bob.token
sed -i '/^store/d; /^credentials:/a\  bob: {token_file: bob.token, principal: bob, rights: [approve, operate]}' pawl.yaml
echo 'approvals: [{kind: credit.create, people: 2}]' >> pawl.yaml`)

	store := "PAWL_STORE=sqlite:" + filepath.Join(root, "pawl.db")
	shell(store + " pawl migrate --create")
	serve := command(fmt.Sprintf("exec unshare --map-root-user --mount sh -ec '%s exec env %s PAWL_LISTEN=127.0.0.1:0 "+
		"PAWL_MONITORING_LISTEN=127.0.0.1:0 pawl serve --config %s/etc/pawl/pawl.yaml'",
		mountCommands(t, filepath.Join(dir, "compose.override.yaml"), root), store, root))
	env = append(env, "PAWL_SERVER="+servetest.Start(t, serve).URL)
	as := func(name string) string {
		return "PAWL_TOKEN=" + strings.TrimSpace(shell("cat secrets/pawl/"+name+".token")) + " pawl "
	}
	bob, oldApp := as("bob"), as("support-app")
	shell(oldApp + "ask t-1 --for alice --kind credit.create --details {} || test $? = 9")
	seen := regexp.MustCompile(`"seen": "(.*?)"`).FindStringSubmatch(shell(bob + "approvals t-1 --json"))[1]
	shell(bob + "approve t-1 --seen " + seen)

	shell(`cd secrets/pawl
sed -i '/^  bob:/d' pawl.yaml
openssl rand -hex 32 > new && mv new support-app.token`)
	must.Succeed(t, serve.Process.Signal(syscall.SIGHUP))

	// The reload invalidates approvals after it has ended all access.
	for limit := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		list := shell("unset PAWL_SERVER; pawl approvals --config secrets/pawl/pawl.yaml --store sqlite:../../pawl.db")
		if strings.Contains(list, "0 of 2") {
			break
		}
		if time.Now().After(limit) {
			t.Fatalf("Bob's approval still counts:\n%s", list)
		}
	}
	for _, removed := range []string{bob, oldApp} {
		shell(removed + "approvals && exit 1 || test $? = 3")
	}
	shell(as("support-app") + "approvals t-1 --by alice")
}

// mountCommands returns the commands that create a server's bind mounts below root. The override file must replace the
// base file's mounts for each server.
func mountCommands(t *testing.T, overrideFile, root string) (commands string) {
	var override struct {
		Services map[string]struct{ Volumes, Secrets yaml.Node }
	}
	must.Succeed(t, yaml.Unmarshal(must.Value(os.ReadFile(overrideFile)), &override))
	for _, name := range []string{"pawl-1", "pawl-2"} {
		if s := override.Services[name]; s.Volumes.Tag != "!override" || s.Secrets.Tag != "!reset" {
			t.Fatalf("%s keeps the mounts of single files", name)
		}
	}
	for _, volume := range override.Services["pawl-1"].Volumes.Content {
		parts := strings.Split(volume.Value, ":")
		commands += fmt.Sprintf("mkdir -p %[2]s; mount --bind %[1]s %[2]s;", parts[0], root+parts[1])
	}
	return commands
}

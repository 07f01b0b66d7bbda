package sqlitestore

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

func TestNetworkFileSystemsAreRefused(t *testing.T) { // [A1]
	dir, err := os.Stat(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for number, shared := range map[uint32]bool{
		0x6969: true, 0xff534d42: true, 0x01021997: true, 0x65735546: true, // NFS, CIFS, 9p, FUSE
		0x6a656a63: true, 0x7c7c6673: true, 0xbeefdead: true, 0xa501fcf5: true, 0x013111a8: true, // fakeowner, prl_fs, snfs, vxfs, ibrix
		0x12345678: false,                                       // unknown
		0xef53:     false, 0x01021994: false, 0x9123683e: false, // ext4, tmpfs, btrfs
	} {
		v := classifyFileSystem(number)
		if err := v.checkSafe("pawl.db", dir); v.shared != shared ||
			(driver.ClassOf(err) == driver.ErrMisconfigured) != shared {
			t.Errorf("%#x is %+v and gives %v, want shared = %v", number, v, err, shared)
		}
	}
}

func TestOnlyKnownFileSystemsAreLocal(t *testing.T) {
	for number, want := range map[uint32]string{
		0xef53: "", 0x58465342: "", 0x01021994: "in memory", 0x12345678: "unknown file system (0x12345678)",
	} {
		if got := strings.Join(classifyFileSystem(number).warnings(), ""); !strings.Contains(got, want) ||
			want == "" && got != "" {
			t.Errorf("%#x has the warning %q, want %q", number, got, want)
		}
	}
}

// Containers often get one file of the host, without its directory. Each then has a log of its own.
func TestFileThatIsMountedAlone(t *testing.T) { // [A1]
	needtest.SecondTier(t, needtest.Deployment)
	needtest.Programs(t, "unshare", "mount")
	if out, err := exec.CommandContext(t.Context(), "unshare", "-rm", "true").CombinedOutput(); err != nil {
		needtest.Missing(t, "this user can't mount a file: %v: %s", err, out)
	}
	file, path := newPath(t), newPath(t)
	openStore(t, file, nil, hooks{})
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p := startChild(t, task{Name: "inspect", Path: path}, func(c *exec.Cmd) {
		wrapper := exec.CommandContext(t.Context(), "unshare", "-rm", "sh", "-c",
			`mount --bind "$1" "$2" && exec "$0"`, c.Path, file, path)
		c.Path, c.Args = wrapper.Path, wrapper.Args
	})
	if got := p.mustReceive().Text; !strings.Contains(got, "mount the directory") ||
		!strings.Contains(got, "misconfigured") {
		t.Errorf("for a file that is mounted alone, another process got %q, want a problem and ErrMisconfigured", got)
	}
	if _, err := p.drainOutput(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path + "-wal"); err == nil {
		t.Error("the file was opened")
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/mongotest"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
)

// newAuthority writes a new self-signed certificate to db.crt, and together with its key, to db.pem.
func newAuthority(d *deployment, ip string) {
	needtest.Programs(d.T, "sh", "openssl")
	d.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=test/CN=db " +
		"-addext subjectAltName=IP:" + ip + " -keyout db.key -out db.crt; cat db.key db.crt > db.pem")
}

// checkRotation checks that an open store verifies its server with the current ca.crt. restart restarts the server with
// the current db.pem.
func checkRotation(d *deployment, url, ip string, restart func()) {
	d.run("cp db.crt ca.crt")
	store := enginetest.OpenWithDefaultTimeout(d.T, url)
	find := func() error {
		_, err := store.Find(context.Background(), driver.OperationID{1})
		return err
	}
	waiter := mongotest.Launcher{TB: d.T}
	newAuthority(d, ip)
	restart()
	waiter.Await("the store rejects the unknown authority", func() error {
		err := find()
		if e, ok := errors.AsType[*driver.Error](err); ok && strings.Contains(fmt.Sprint(e, e.Cause), "certificate") {
			return nil
		}
		return fmt.Errorf("the store returned %v", err)
	})
	d.run("cp db.crt ca.crt")
	waiter.Await("the store accepts the new authority", find)
	d.run("rm ca.crt")
	restart()
	waiter.Await("the store connects while the file is missing", find)
}

func TestPostgresRereadsCAFile(t *testing.T) {
	t.Parallel()
	d := &deployment{T: t, dir: t.TempDir()}
	ip := fmt.Sprintf("127.1.%d.%d", rand.IntN(256), 1+rand.IntN(254)) // the port is fixed
	server := pgtest.Start(t, pgtest.NewestVersion(t), map[string]string{
		"listen_addresses": ip, "ssl_cert_file": "db.pem", "ssl_key_file": "db.pem",
	})
	restart := func() {
		pem := read(t, filepath.Join(d.dir, "db.pem"))
		server.Exec(t, `COPY (SELECT string_to_table('`+pem+`', E'\n')) TO PROGRAM 'cat > db.pem'`)
		server.Reload(t, "ssl", "on")
		server.Restart(t)
	}
	newAuthority(d, ip)
	restart()
	url := "postgres://postgres@" + ip + "/postgres?sslmode=verify-full&sslrootcert=" + d.dir + "/ca.crt"
	checkRotation(d, url, ip, restart)
}

func TestMongoDBRereadsCAFile(t *testing.T) {
	t.Parallel()
	d := &deployment{T: t, dir: t.TempDir()}
	newAuthority(d, "127.0.0.1")
	server := mongotest.Launcher{TB: t}.StartReplicaSet("set", 1, "--tlsMode=allowTLS",
		"--tlsAllowConnectionsWithoutCertificates",
		"--tlsCertificateKeyFile="+d.dir+"/db.pem", "--tlsCAFile="+d.dir+"/db.crt").Members[0]
	url := mongotest.URI(server) + "?serverSelectionTimeoutMS=1000&tlsCAFile=" + d.dir + "/ca.crt"
	checkRotation(d, url, "127.0.0.1", func() {
		server.Kill()
		server.Start()
	})
}

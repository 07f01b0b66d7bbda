package released

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/jwtgrant"
	"github.com/pawl-go/pawl/pgstore"
)

func TestOldSQLiteStoreStillWorks(t *testing.T) {
	path := write(t, t.TempDir(), "store.db", read(t, "testdata", "store.db"))
	before := rows(t, "sqlite", path, "pawl_")
	store := enginetest.Open(t, "sqlite:"+path)
	if diff := cmp.Diff(before, rows(t, "sqlite", path, "pawl_")); diff != "" {
		t.Errorf("the rows changed (-released +now):\n%s", diff)
	}
	checkGoldenCases(t, store, "grants.keys", "sqlite.json")
}

func TestOldPostgresStoreStillWorks(t *testing.T) {
	for _, major := range pgtest.Versions(t) {
		server := pgtest.Start(t, major, nil)
		for _, migrate := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d/migrate=%t", major, migrate), func(t *testing.T) {
				dsn := server.Database(t)
				restore(t, dsn, read(t, "testdata", "postgres.sql"))
				before := rows(t, "pgx", dsn, "pawl.")
				if migrate {
					must.Succeed(t, pgstore.Migrate(t.Context(), dsn, nil))
				}
				store := enginetest.Open(t, dsn)
				if diff := cmp.Diff(before, rows(t, "pgx", dsn, "pawl.")); diff != "" {
					t.Errorf("the rows changed (-released +now):\n%s", diff)
				}
				checkGoldenCases(t, store, "pg.keys", "postgres.json")
			})
		}
	}
}

// restore loads a dump without psql, because older versions of psql don't know the dump's command \restrict.
func restore(t *testing.T, dsn, dump string) {
	conn, err := pgconn.Connect(t.Context(), dsn)
	must.Succeed(t, err)
	defer conn.Close(t.Context())
	data := regexp.MustCompile(`(?ms)^(COPY .*?)\n(.*?)^\\\.$`)
	statements := regexp.MustCompile(`(?m)^\\.*`).ReplaceAllString(data.ReplaceAllString(dump, ""), "")
	must.Succeed(t, conn.Exec(t.Context(), statements).Close())
	for _, table := range data.FindAllStringSubmatch(dump, -1) {
		_, err := conn.CopyFrom(t.Context(), strings.NewReader(table[2]), table[1])
		must.Succeed(t, err)
	}
}

// rows returns the grants, operations, and log entries as the database has them.
func rows(t *testing.T, driverName, dsn, prefix string) []string {
	tables := fmt.Sprintf("VALUES ('%[1]sgrants'), ('%[1]soperations'), ('%[1]sentries')", prefix)
	return dumpTables(t, driverName, dsn, tables)
}

type credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

func (credit) Kind() string { return "credit.create" }

// goldenCase is a request, and what it must get.
type goldenCase struct {
	Name, Under, Value string
	Credit             credit
	ID, Status, Result string
	Calls              int
}

func checkGoldenCases(t *testing.T, store driver.Store, keysFile, answersFile string) {
	operations, _, err := admin.List(t.Context(), store, admin.Filter{})
	if err != nil || len(operations) != 11 {
		t.Errorf("the store lists %d of its 11 operations: %v", len(operations), err)
	}
	for _, op := range operations {
		_, _, err := admin.History(t.Context(), store, op.ID)
		must.Succeed(t, err)
	}
	keys, err := jwtgrant.OpenKeys(write(t, t.TempDir(), keysFile, read(t, "testdata", keysFile)))
	must.Succeed(t, err)
	verifier, err := jwtgrant.NewVerifier("released", keys)
	must.Succeed(t, err)
	gate, err := pawl.New(t.Context(), store, &pawl.Config{Verifier: verifier, Passive: true})
	must.Succeed(t, err)
	defer gate.Close()
	for _, want := range decode[[]goldenCase](t, read(t, "testdata", answersFile)) {
		got := want
		got.Calls = 0
		under := map[string]pawl.SingleUse{
			"grant": pawl.Grant{ID: want.Value}, "token": pawl.Token(want.Value), "key": pawl.Key(want.Value),
		}
		request := pawl.Request{Under: under[want.Under], Caller: pawl.Caller{Principal: "alice"}, Intent: want.Credit}
		op, err := pawl.ExecuteFunc(t.Context(), gate, request, func(
			context.Context, pawl.Call[credit],
		) (pawl.Outcome, error) {
			got.Calls++
			return pawl.Succeeded("cr_new"), nil
		})
		got.Status, got.Result = string(op.Status), string(op.Result)
		if driver.ReasonOf(err) == "revoked" { // the request gets no operation
			got.Status = "revoked"
		}
		if want.ID != "" {
			got.ID = op.ID
		}
		if want.Calls > 0 { // an unused grant
			if errors.Is(err, pawl.ErrExpired) && time.Now().Year() >= 2035 {
				continue
			}
			want.Status, want.Result = "succeeded", "cr_new"
		}
		class := map[string]error{
			"failed": pawl.ErrFailed, "unknown": pawl.ErrPending, "conflict": pawl.ErrPending,
			"revoked": pawl.ErrRefused,
		}
		if diff := cmp.Diff(want, got); diff != "" || !errors.Is(err, class[want.Status]) {
			t.Errorf("%s: the error is %v, and the answer (-released +now):\n%s", want.Name, err, diff)
		}
	}
}

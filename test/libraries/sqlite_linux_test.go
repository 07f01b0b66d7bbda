package libraries

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	mattn "github.com/mattn/go-sqlite3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/timingstest"
	"github.com/pawl-go/pawl/sqlitestore"
)

// sharedFileVariable gives the file's path to the process that uses two libraries.
const sharedFileVariable = "PAWL_TEST_SHARED_FILE"

type order struct {
	ID        int
	CreatedAt time.Time
}

// A shop is an application that keeps its orders and Pawl's store in one file. Each payment creates a directory.
type shop struct {
	*testing.T
	path  string
	store *sqlitestore.Store
	gate  *pawl.Gate
}

func (s *shop) openPawl() (err error) {
	quiet := slog.New(slog.DiscardHandler)
	s.store, err = opentest.OpenOrCreate(s.Context(), sqlitestore.Open, sqlitestore.Create, s.path,
		&sqlitestore.Options{Logger: quiet, Timings: timingstest.LongTransactions()})
	if err != nil {
		return err
	}
	s.gate, err = pawl.New(s.Context(), s.store, &pawl.Config{Logger: quiet, Passive: true})
	return err
}

func (s *shop) closePawl() { must.Succeed(s, errors.Join(s.gate.Close(), s.store.Close())) }

// pay runs the keys n to 1, so a new key comes first. It fails the test if one of them runs for the second time.
func (s *shop) pay(n int) error {
	for i := n; i > 0; i-- {
		_, err := pawl.ExecuteFunc(s.Context(), s.gate, keyRequest(fmt.Sprint(i)),
			func(context.Context, pawl.Call[Credit]) (pawl.Outcome, error) {
				if err := os.Mkdir(fmt.Sprint(s.path, ".paid-", i), 0o700); err != nil {
					s.Errorf("the key %d ran twice: %v", i, err)
				}
				return pawl.Succeeded("paid"), nil
			})
		if err != nil {
			return err
		}
	}
	return nil
}

// openMattn connects with GORM's default driver.
func (s *shop) openMattn(path string) *gorm.DB {
	db := must.Value(gorm.Open(sqlite.Open(path + "?_journal_mode=WAL")))
	must.Succeed(s, db.AutoMigrate(&order{}))
	return db
}

func (s *shop) addOrders(db *gorm.DB, n int) {
	for range n {
		must.Succeed(s, db.Create(&order{}).Error)
	}
}

func (s *shop) wantRejection(err, class error) {
	s.Helper()
	if !errors.Is(err, class) || !strings.Contains(err.Error(), "only with modernc.org/sqlite") {
		s.Fatalf("got %v, want %v with the remedy", err, class)
	}
}

// connectAfterOpen runs five keys, and then connects with the second library.
func (s *shop) connectAfterOpen() *gorm.DB {
	must.Succeed(s, s.openPawl())
	must.Succeed(s, s.pay(5))
	return s.openMattn(s.path)
}

// Each scenario runs in a process that commits 25 orders, and exits without closing its connections.
func TestSQLite_SecondLibraryLosesNothing(t *testing.T) { // [A17]
	probe, err := (&mattn.SQLiteDriver{}).Open(":memory:")
	if err != nil {
		needtest.Missing(t, "mattn/go-sqlite3 needs a C compiler: %v", err)
	}
	must.Succeed(t, probe.Close())

	for name, scenario := range map[string]func(*shop){
		"before Open": func(s *shop) {
			db := s.openMattn(s.path)
			s.addOrders(db, 5)
			s.wantRejection(s.openPawl(), pawl.ErrMisconfigured)
			s.addOrders(db, 20)
		},
		"after Open": func(s *shop) {
			db := s.connectAfterOpen()
			s.wantRejection(s.pay(10), pawl.ErrNotConfirmed)
			s.addOrders(db, 5)
			s.closePawl()
			s.addOrders(db, 20)
		},
		"just before Close": func(s *shop) {
			db := s.connectAfterOpen()
			s.closePawl()
			s.addOrders(db, 25)
		},
		"reconnecting": func(s *shop) {
			must.Succeed(s, must.Value(s.connectAfterOpen().DB()).Close())
			db := s.openMattn(s.path)
			s.addOrders(db, 5)
			s.wantRejection(s.pay(10), pawl.ErrNotConfirmed)
			s.closePawl()
			s.wantRejection(s.openPawl(), pawl.ErrMisconfigured)
			s.addOrders(db, 20)
		},
		"reading": func(s *shop) {
			must.Succeed(s, s.openPawl())
			reader := must.Value(sql.Open("sqlite3", "file:"+s.path+"?mode=ro"))
			must.Value(reader.ExecContext(s.Context(), "SELECT * FROM pawl_meta"))
			s.wantRejection(s.pay(10), pawl.ErrNotConfirmed)
			must.Succeed(s, reader.Close())
			s.wantRejection(s.pay(10), pawl.ErrNotConfirmed)
			s.addOrders(s.openMattn(s.path), 25)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if path := needtest.Getenv(sharedFileVariable); path != "" {
				scenario(&shop{T: t, path: path})
				return
			}
			path := filepath.Join(t.TempDir(), "app.db")
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
			child.Env = append(os.Environ(), sharedFileVariable+"="+path)
			if out, err := child.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			checkAfterSwitchingDrivers(t, path)
		})
	}
}

// checkAfterSwitchingDrivers restarts the shop with the manual's driver, and retries its keys. The second library
// stays in use for another file.
func checkAfterSwitchingDrivers(t *testing.T, path string) {
	dsn := path + "?_pragma=busy_timeout(5000)&_txlock=immediate&_time_format=sqlite"
	db, err := gorm.Open(sqlite.New(sqlite.Config{DriverName: "sqlite", DSN: dsn}))
	must.Succeed(t, err)
	s := &shop{T: t, path: path}
	must.Succeed(t, s.openPawl())
	defer s.closePawl()
	s.addOrders(s.openMattn(filepath.Join(t.TempDir(), "app.db")), 1)
	s.addOrders(db, 1)
	must.Succeed(t, s.pay(10))

	var orders []order
	must.Succeed(t, db.Where("datetime(created_at) IS NOT NULL").Find(&orders).Error)
	var integrity string
	must.Succeed(t, db.Raw("PRAGMA integrity_check").Scan(&integrity).Error)
	if len(orders) != 26 || integrity != "ok" {
		t.Errorf("the file has %d of 26 orders, and its integrity check returns %q", len(orders), integrity)
	}
}

package intentjson_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/intentjson"
)

type (
	Money  struct{ cents int64 }
	Source struct{ Account string }
	Target struct{ Account string }
	memo   struct{ total int64 }

	// Price has the same JSON for any amount.
	Price struct {
		Currency string
		cents    int64
	}

	// Currency is a map key that ignores case, so that two keys can merge.
	Currency struct{ Code string }

	// Stamped has its own method, which includes the field beside the embedded one.
	Stamped struct {
		time.Time
		Note string
	}

	wrapper        struct{ Value any }
	unexportedOnly struct{ account string }
	selfHandler    struct{ url string }
	job            struct{ verb string }
	code           struct{ Text string }
)

func (wrapper) Kind() string                { return "test" }
func (unexportedOnly) Kind() string         { return "test" }
func (j job) Kind() string                  { return "test." + j.verb }
func (selfHandler) Kind() string            { return "test" }
func (selfHandler) Perform(context.Context) {}

func (c Currency) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(c.Code)), nil }
func (c code) MarshalText() ([]byte, error)     { return []byte(c.Text), nil }
func (s Stamped) MarshalJSON() ([]byte, error)  { return []byte(`"` + s.Note + `"`), nil }

// delegating has a method that calls the default encoding.
type delegating struct{ Amount Money }

func (d delegating) MarshalJSON() ([]byte, error) {
	type plain delegating
	return json.Marshal(plain(d))
}

type intent = interface{ Kind() string }

func TestEncodeRejectsLostData(t *testing.T) { // [A5]
	type transfer struct {
		*Source
		Target
	}
	type embedding struct{ *Money }
	type Dated struct {
		time.Time
		Amount string
	}
	type outer struct{ Dated }
	for name, c := range map[string]struct {
		intent intent
		want   string
	}{
		"a value":                    {wrapper{Money{1}}, "in Value, JSON omits the field cents of intentjson_test.Money; export"},
		"a pointer":                  {wrapper{&Money{1}}, "cents"},
		"a slice":                    {wrapper{[]Money{{}, {1}}}, "cents"},
		"a map":                      {wrapper{map[string]any{"a": [1]Money{{1}}}}, "cents"},
		"an embedded value":          {wrapper{embedding{&Money{1}}}, "cents"},
		"a method that isn't called": {wrapper{*big.NewInt(1)}, "of big.Int"},
		"a URL's user":               {wrapper{url.URL{User: url.User("bob")}}, "in User"},
		"two fields of one name":     {wrapper{transfer{Target: Target{"a"}}}, "the field Account"},
		"an inherited method":        {wrapper{Dated{time.Now(), "1"}}, "the field Amount"},
		"a method inherited twice":   {wrapper{outer{Dated{time.Now(), "1"}}}, "the field Amount"},
		"the whole intent":           {unexportedOnly{"a"}, "the field account"},
		"keys that merge":            {wrapper{map[Currency]int{{"usd"}: 1, {"USD"}: 2}}, "duplicate"},
		"a number that is rounded":   {wrapper{int64(1<<53 + 1)}, "string"},
		"invalid UTF-8":              {wrapper{"\xff"}, "UTF-8"},
	} {
		_, err := intentjson.Encode(c.intent)
		if !errors.Is(err, driver.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want ErrInvalid with %q", name, err, c.want)
		}
	}
}

func TestOtherOmittedFieldsAtMostCauseOneWarning(t *testing.T) {
	type harmless struct {
		Account string
		log     *slog.Logger
		Ignored Money `json:"-"`
		cents   int64 `json:"-"`
		client  *http.Client
		onDone  func()
		Guard   *sync.RWMutex
		sync.Mutex
	}
	type cached struct {
		Account string
		memo
	}
	type hiding struct {
		Account string
		Source
	}
	type loop struct {
		Name string
		*Source
		next *loop
	}
	type configured struct {
		Account string
		*Money
	}
	type coded struct {
		code
		Cents int
	}
	type boxed struct{ amount fmt.Stringer }
	type basket struct{ items []fmt.Stringer }
	type priced struct {
		Currency
		cents int64
	}
	cyclic := &loop{Name: "a"}
	cyclic.next = cyclic
	full := &harmless{
		log: slog.Default(), Ignored: Money{1}, cents: 1, client: http.DefaultClient, onDone: func() {},
		Guard: &sync.RWMutex{},
	}
	full.Lock()
	full.Guard.RLock()
	for name, c := range map[string]struct {
		intent intent
		want   string // a part of the warning; empty if there is none
	}{
		"clients, locks, and tags":    {wrapper{full}, ""},
		"zero values":                 {wrapper{[]any{Money{}, &Money{}, (*Money)(nil), nil, struct{}{}}}, ""},
		"types that encode":           {wrapper{[]any{time.Now(), big.NewInt(1), Stamped{Note: "a"}, []byte{1}}}, ""},
		"data beside exported data":   {wrapper{[]Price{{"USD", 12345}, {"EUR", 1}}}, "intentjson_test.Price fields=[cents]"},
		"a private embedded type":     {wrapper{cached{"a", memo{12345}}}, "fields=[total]"},
		"a hidden embedded field":     {wrapper{hiding{"a", Source{"12345"}}}, "fields=[Account]"},
		"an embedded setting":         {wrapper{configured{"a", &Money{12345}}}, "fields=[cents]"},
		"a private type's method":     {wrapper{coded{code{"a"}, 12345}}, "fields=[Cents]"},
		"an interface":                {wrapper{boxed{big.NewInt(12345)}}, "fields=[amount]"},
		"a list of interfaces":        {wrapper{basket{[]fmt.Stringer{big.NewInt(12345)}}}, "fields=[items]"},
		"an inherited method":         {wrapper{priced{Currency{"usd"}, 12345}}, "fields=[cents]"},
		"a method that delegates":     {wrapper{delegating{Money{12345}}}, "fields=[Amount]"},
		"a concurrent map":            {wrapper{&sync.Map{}}, "sync.Map"},
		"a part of the kind":          {job{"retry"}, ""},
		"a cycle":                     {wrapper{cyclic}, "fields=[next]"},
		"an intent that is a handler": {selfHandler{"12345"}, "fields=[url]"},
	} {
		var log bytes.Buffer
		var warnings intentjson.OmittedFieldWarnings
		for range 2 {
			if _, err := intentjson.Encode(c.intent); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			warnings.Log(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), c.intent)
		}
		_, message, _ := strings.Cut(log.String(), "msg=")
		lines := strings.Count(message, "\n")
		if lines != min(len(c.want), 1) || !strings.Contains(message, c.want) || strings.Contains(message, "12345") {
			t.Errorf("%s: got the log %q, want %q at most once, and no value", name, message, c.want)
		}
	}
}

func TestBranchingCycleIsRejectedWithoutALongSearch(t *testing.T) {
	type node struct{ Children []*node }
	root := &node{}
	root.Children = []*node{root, root}
	new(intentjson.OmittedFieldWarnings).Log(t.Context(), slog.Default(), wrapper{root})
	if _, err := intentjson.Encode(wrapper{root}); !errors.Is(err, driver.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
}

package pawl_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/intentjson"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// The values in this file are what version 1.0 stores. If a test fails, change the code, not the value.

// holder is an intent with one value.
type holder[T any] struct{ V T }

func (holder[T]) Kind() string { return "value.hold" }

// region is a string type whose text differs from its value.
type region string

func (r region) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(r))), nil }

func (r *region) UnmarshalText(text []byte) error {
	*r = region(strings.ToLower(string(text)))
	return nil
}

// price encodes itself with encoding/json.
type price struct{ Amount json.Number }

func (p price) MarshalJSON() ([]byte, error)     { return json.Marshal(p.Amount) }
func (p *price) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &p.Amount) }

// executeAs runs an intent in a handler for the type I, which succeeds with result.
func executeAs[I pawl.Intent](t *testing.T, intent pawl.Intent, result any) (pawl.Operation, error) {
	t.Helper()
	store, err := memstore.New(nil)
	must.Succeed(t, err)
	gate, err := pawl.New(t.Context(), store, &pawl.Config{Passive: true})
	must.Succeed(t, err)
	defer func() { must.Succeed(t, errors.Join(gate.Close(), store.Close())) }()
	request := pawl.Request{Under: pawl.Key("key"), Caller: pawl.Caller{Principal: "alice"}, Intent: intent}
	return pawl.ExecuteFunc(t.Context(), gate, request, func(context.Context, pawl.Call[I]) (pawl.Outcome, error) {
		return pawl.Succeeded(result), nil
	})
}

// wantStored checks the JSON of a value in an intent and as a result, and that a handler accepts the stored intent. An
// empty asResult means the same as inIntent.
func wantStored[T any](t *testing.T, value T, inIntent, asResult string) {
	t.Helper()
	details := `{"V":` + inIntent + `}`
	encoded, err := intentjson.Encode(holder[T]{V: value})
	must.Succeed(t, err)
	formattest.WantBytes(t, encoded.Details, details)

	stored, err := pawl.NewIntent(encoded.Kind, []byte(details))
	must.Succeed(t, err)
	op, err := executeAs[holder[T]](t, stored, &value)
	if err != nil {
		t.Errorf("the stored details %s don't run: %v", details, err)
	}
	if asResult == "" {
		asResult = inIntent
	}
	formattest.WantBytes(t, op.Result, asResult)
}

func TestFormatOfBasicValues(t *testing.T) {
	wantStored(t, true, `true`, "")
	wantStored(t, []int64{-1, 1 << 53}, `[-1,9007199254740992]`, "")
	wantStored(t, []any{1, int8(2), int16(3), int32(4), uint(5), uint8(6), uint16(7), uint32(8), uint64(9), uintptr(0)},
		`[1,2,3,4,5,6,7,8,9,0]`, "")
	wantStored(t, []float64{250, 0.1, 1e-7, 1e20, 1e21, 5e-324},
		`[250,0.1,1e-7,100000000000000000000,1e+21,5e-324]`, "")
	wantStored(t, math.Copysign(0, -1), `0`, `-0`)
	wantStored(t, float32(249.99), `249.99`, "")
	wantStored(t, formattest.Text, formattest.CanonicalText, formattest.EscapedText)
	wantStored(t, []*int{new(1), nil}, `[1,null]`, "")
}

func TestFormatOfCollections(t *testing.T) {
	wantStored(t, [][]string{nil, {}, {"a"}}, `[null,[],["a"]]`, "")
	wantStored(t, [][]byte{nil, {}, {0xfb, 0xff}}, `[null,"","+/8="]`, "")
	wantStored(t, [2]byte{1, 2}, `[1,2]`, "")
	wantStored(t, []map[string]any{nil, {}, {"b": nil, "a": []any{}}}, `[null,{},{"a":[],"b":null}]`, "")
	wantStored(t, map[int]bool{9: true, 10: false}, `{"10":false,"9":true}`, "")
	wantStored(t, map[netip.Addr]int{netip.IPv6Loopback(): 1}, `{"::1":1}`, "")
	wantStored(t, map[string]int{"\uff21": 1, "😀": 2}, "{\"😀\":2,\"\uff21\":1}", "{\"\uff21\":1,\"😀\":2}")
}

func TestFormatOfStringKeysWithAMethod(t *testing.T) {
	intent := holder[map[region]region]{V: map[region]region{"eu": "us"}}
	encoded, err := intentjson.Encode(intent)
	must.Succeed(t, err)
	formattest.WantBytes(t, encoded.Details, `{"V":{"eu":"US"}}`)
	_, err = executeAs[holder[map[region]region]](t, intent, nil)
	must.Succeed(t, err)
}

func TestFormatOfStructs(t *testing.T) {
	type embedded struct{ A string }
	type tagged struct {
		embedded
		Renamed     int       `json:"b"`
		Quoted      int64     `json:"c,string"`
		QuotedText  string    `json:"d,string"`
		EmptyStruct struct{}  `json:"e,omitempty"`
		Empty       int       `json:",omitempty"`
		EmptyList   []int     `json:",omitempty"`
		Zero        time.Time `json:",omitzero"`
		Skipped     string    `json:"-"`
	}
	wantStored(t, tagged{Quoted: math.MaxInt64, QuotedText: "x", EmptyList: []int{}, Skipped: "x"},
		`{"A":"","b":0,"c":"9223372036854775807","d":"\"x\"","e":{}}`, "")
}

func TestFormatOfLibraryTypes(t *testing.T) {
	wantStored(t, time.Date(2026, 3, 31, 18, 0, 0, 500, time.FixedZone("", 3600)),
		`"2026-03-31T18:00:00.0000005+01:00"`, "")
	wantStored(t, time.Second, `1000000000`, "")
	wantStored(t, big.NewInt(250), `250`, "")
	wantStored(t, big.NewRat(1, 3), `"1/3"`, "")
	wantStored(t, uuid.UUID{15: 1}, `"00000000-0000-0000-0000-000000000001"`, "")
	wantStored(t, sql.NullString{String: "a", Valid: true}, `{"String":"a","Valid":true}`, "")
	wantStored(t, []json.RawMessage{nil, []byte(`{"b": 1.0, "a": "<\u00e9"}`)},
		`[null,{"a":"<é","b":1}]`, `[null,{"b":1.0,"a":"\u003c\u00e9"}]`)
}

func TestFormatOfJSONNumber(t *testing.T) {
	type amount json.Number
	type tagged struct {
		Quoted json.Number `json:",string"`
		Empty  json.Number `json:",omitempty"`
		Zero   json.Number `json:",omitzero"`
	}
	n := json.Number("250.00")
	wantStored(t, n, `"250.00"`, `250.00`)
	wantStored(t, json.Number(""), `""`, `0`)
	wantStored(t, []*json.Number{&n, nil}, `["250.00",null]`, `[250.00,null]`)
	wantStored(t, map[string]any{"a": []any{n}}, `{"a":["250.00"]}`, `{"a":[250.00]}`)
	wantStored(t, map[json.Number]json.Number{"1": n}, `{"1":"250.00"}`, `{"1":250.00}`)
	wantStored(t, tagged{Quoted: n}, `{"Quoted":"\"250.00\""}`, `{"Quoted":"250.00"}`)
	wantStored(t, amount(n), `"250.00"`, "")
	wantStored(t, price{Amount: n}, `250`, `250.00`)

	if _, err := executeAs[holder[json.Number]](t, holder[int]{V: 250}, nil); !errors.Is(err, pawl.ErrInvalid) {
		t.Errorf("a JSON number for a json.Number: got %v, want ErrInvalid", err)
	}
}

func TestFormatOfEmbeddedJSONNumber(t *testing.T) {
	type named struct{ Number json.Number }
	type embedded struct{ json.Number }
	wantStored(t, named{Number: "250"}, `{"Number":"250"}`, `{"Number":250}`)
	type Amount = json.Number
	type aliased struct{ Amount }
	for field, value := range map[string]any{"Number": embedded{Number: "250"}, "Amount": aliased{Amount: "250"}} {
		_, err := intentjson.Encode(holder[any]{V: value})
		if !errors.Is(err, pawl.ErrInvalid) || !strings.Contains(err.Error(), "name the field "+field) {
			t.Errorf("%T: got %v, want an error with the remedy", value, err)
		}
	}
}

func TestFormatExcludesValuesThatJSONWouldChange(t *testing.T) {
	for _, value := range []any{
		"\xff", "\x00", int64(1<<53 + 1), math.NaN(), math.Inf(1), 1i, make(chan int), func() {},
		map[[1]int]int{{1}: 1},
		json.RawMessage(`{"a":1,"a":2}`),
	} {
		if _, err := intentjson.Encode(holder[any]{V: value}); !errors.Is(err, pawl.ErrInvalid) {
			t.Errorf("%#v: got %v, want ErrInvalid", value, err)
		}
	}
}

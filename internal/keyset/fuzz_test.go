package keyset

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// FuzzKeySet checks that a set yields only public signature keys, which survive a round trip. No entry can hide another
// key, except that a private key withdraws the whole set.
func FuzzKeySet(f *testing.F) {
	public, _ := publicKey("key-1").MarshalJSON()
	private, _ := jose.JSONWebKey{Key: testKey("key-2")}.MarshalJSON()
	encryption, _ := jose.JSONWebKey{Key: testKey("key-2").Public(), Use: "enc"}.MarshalJSON()
	symmetric, _ := jose.JSONWebKey{Key: []byte("secret")}.MarshalJSON()
	for _, entry := range [][]byte{public, private, encryption, symmetric, []byte(`{"kty":"RSA"}`), []byte("<html>")} {
		f.Add(entry)
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		raw := fmt.Appendf(nil, `{"keys":[%s,%s]}`, public, entry)
		set, err := parseKeySet(raw)
		if err == nil && !json.Valid(raw) || err != nil && json.Valid(entry) {
			t.Fatalf("got error %v for %s", err, raw)
		}
		var fields map[string]json.RawMessage
		_ = json.Unmarshal(entry, &fields) // other types have no fields
		leaked := fields["d"] != nil || fields["D"] != nil
		if json.Valid(entry) && leaked != (len(set.Key("key-1")) == 0) {
			t.Fatalf("got the keys %v, want withdrawn = %v", set.Keys, leaked)
		}
		for _, k := range set.Keys {
			if !k.IsPublic() || !k.Valid() || k.Use != "" && k.Use != "sig" {
				t.Fatalf("%+v isn't a public signature key", k)
			}
		}
		encoded := keySet(t, set.Keys...)
		if again, err := parseKeySet(encoded); err != nil || !bytes.Equal(keySet(t, again.Keys...), encoded) {
			t.Fatalf("%s was parsed as %v, error %v", encoded, again.Keys, err)
		}
	})
}

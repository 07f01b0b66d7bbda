package storeurl

import (
	"strings"
	"testing"
)

func TestMaskPasswords(t *testing.T) { // [S2]
	for _, rest := range []string{
		"pawl:hunter2@a:1,b/shop", "pawl:hunter2/x@a/shop", "pawl:1/hunter2@a/shop", "pawl:1?hunter2@a/shop", "pawl:1#hunter2@a/shop",
		"pawl:x@hunter2/y@a/shop", "pawl:hunter2/shop", "a/shop?tls=true;tlsCertificateKeyFilePassword=hunter2",
	} {
		if shown, has := MaskPasswords("mongodb://" + rest); !has || strings.Contains(shown, "hunter2") {
			t.Errorf("%s is shown as %s; has a password = %v", rest, shown, has)
		}
	}
}

func TestWithoutPasswords(t *testing.T) { // [S2]
	for address, want := range map[string]string{
		"postgres://app:secret@db:5432/shop?sslmode=require":          "postgres://app@db:5432/shop?sslmode=require",
		"postgres://app:se?cret@db/shop":                              "(invalid)",
		"postgres://db:5432/shop?user=a@b&password=x@y&sslpassword=z": "postgres://db:5432/shop?user=a%40b",
		"postgres://app:secret@a:1,b:2/shop":                          "postgres://app@a:1,b:2/shop",
		"https://app:secret@pawl.example":                             "https://app@pawl.example",
		"sqlite:a:b@c?password=d":                                     "sqlite:a:b@c?password=d",
		"":                                                            "",

		"mongodb://app:secret@a:1,b:2/?tlsCertificateKeyFilePassword=x":    "mongodb://app@a:1,b:2/",
		"mongodb+srv://a/?w=1;authMechanismProperties=AWS_SESSION_TOKEN:x": "mongodb+srv://a/?w=1",
	} {
		if got := WithoutPasswords(address); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

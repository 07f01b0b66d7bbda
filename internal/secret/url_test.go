package secret

import "testing"

func TestRedactURL(t *testing.T) { // [S2]
	for url, want := range map[string]string{
		"https://pawl.example:7295/api":        "https://pawl.example:7295/api",
		"postgres://pawl:hunter2@db/pawl":      "postgres://xxxxx@db/pawl",
		"postgres://pawl:h/u?n#t@e r%@db/pawl": "postgres://xxxxx@db/pawl",
		"postgres://pawl:hunter2==@db/pawl":    "postgres://xxxxx",
		"postgres://db/pawl?password=hunter2":  "postgres://db/pawl?password=xxxxx",
		"postgres://db/pawl?password=h@nter2":  "postgres://xxxxx",
		"pawl:hunter2@db":                      "xxxxx@db",
		"host=db password=hunter2":             "host=xxxxx",
	} {
		if got := RedactURL(url); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

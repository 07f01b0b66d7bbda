package program

import (
	"strings"
	"testing"
)

func TestBatchArgumentsAreQuotedOrRejected(t *testing.T) {
	const rejected = ""
	for arg, want := range map[string]string{
		`@scope/server-é`: `@scope/server-é`,
		`C:\dir\`:         `C:\dir\`,
		`C:\my dir\`:      `"C:\my dir\\"`,
		``:                `""`,
		`a&b|c<d>e^(f)`:   `"a&b|c<d>e^(f)"`,
		`a=b`:             `"a=b"`,
		`%OS%`:            `"%%cd:~,%OS%%cd:~,%"`,
		`{"a\":1}`:        `"{\"a\\\":1}"`,
		`"secret&calc"`:   rejected,
		`{"a":"b c"}`:     `"{\"a\":\"b c\"}"`,
		`secret"`:         rejected,
		"secret\ncalc":    rejected,
		"secret\r":        rejected,

		strings.Repeat("secret", 1400): rejected,
	} {
		got, err := batchCommandLine(`C:\R&D\a.cmd`, []string{arg})
		if want == rejected {
			if err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("%.40q: got %q, %v", arg, got, err)
			}
			continue
		}
		if want = `cmd.exe /d /e:on /v:off /s /c ""C:\R&D\a.cmd" ` + want + `"`; got != want {
			t.Errorf("%q: got %s, %v; want %s", arg, got, err, want)
		}
	}
}

func TestWindowsIgnoresCaseAndFinalDotsInExtensions(t *testing.T) {
	for name, want := range map[string]string{`a.CMD`: ".cmd", `a.bat. .`: ".bat", `a.cmd.exe`: ".exe"} {
		if got := windowsExtension(name); got != want {
			t.Errorf("%q: got %q", name, got)
		}
	}
}

package providerfile

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

// TestMistakes only loads files. It sends nothing.
func TestMistakes(t *testing.T) {
	cases := [][3]string{
		{"127.0.0.1", "{{details.v}}.invalid", "host must be a fixed URL"},
		{"127.0.0.1", "user:sk_1@127.0.0.1", "host must be a fixed URL"},
		{"127.0.0.1", "127.0.0.1/v1", "host must be a fixed URL"},
		{"127.0.0.1", "billing.invalid", "plain_http"},
		{"/credits", `"{{details.v}}"`, "request.path must start with /"},
		{"/credits", "/credits?v={{details.v}}", "under query"},
		{"/credits", "/crédits/{{details.v}}", "request.path"},
		{"/credits", "/%{{details.v}}", "request.path"},
		{"path: /found, ", "", "lookup.path"},
		{"/found", `"/{{id}}"`, "lookup: {{id}} is unknown"},
		{"{Idem", `{host: "{{details.v}}", Idem`, "sets the header host itself"},
		{"{Idem", `{"{{details.v}}": a, Idem`, "must have a name"},
		{"{{secrets.key}}", "sk_1", "put the secret into a file"},
		{"secrets.key", "secrets.other", "{{secrets.other}} is unknown"},
		{"{{operation_id}}", "fixed", "must send {{operation_id}}"},
		{"{{details.v}}", "{{details.v}", "must start a placeholder"},
		{`"{{details.v}}"`, "{{details.v}}", "line 9: a value that starts with {{ must be in quotes"},
		{`"{{operation_id}}"`, "{{operation_id}}", "line 8: a value that starts with {{ must be in quotes"},
		{body, `json: {"{{details.v}}": 1}`, "must be fixed"},
		{body, `json: '{"v": "{{details.v}}"}'`, "must be a mapping"},
		{body, "json: {a: 0250}", "as in JSON"},
		{body, "json: {a: 1, a: 2}", "appear once"},
		{body, body + "\n  form: {a: b}", "json and form"},
		{body, body + "\n  method: GET", "request.method"},
		{"{v: x}", "{v: x, currency: EUR}", "doesn't send {{details.currency}}"},
		{"example: {v: x}", "", "example must have"},
		{"example:", "provider: {atomic_keys: true}\nexample:", "all four promises"},
		{"succeeded: [201]", "", "request.succeeded is missing"},
		{"[201]", "[302]", "only 200 to 299"},
		{"refused", "refuse", `did you mean "refused"`},
		{"status: s, ", "", "belong together"},
		{"[declined]", "[paid]", "both have"},
		{"[declined]", `[""]`, "empty status"},
		{"operation_id: op, ", "", "lookup needs record.operation_id"},
		{"result: id", "result: $.id", "record.result must be a place"},
		{"status: s", `status: "a[0].s"`, "record.status must be a place"},
		{"operation_id: op", `operation_id: "{{operation_id}}"`, "record.operation_id must be a place"},
		{"{v: v}", `{v: "{{details.v}}"}`, "record.details.v must be a place"},
		{"record_at: data", "record_at: .data", "lookup.record_at must be a place"},
		{`Authorization: "Bearer {{secrets.key}}"`, `X-Key: "${KEY}"`, "nothing sends {{secrets.key}}"},
		{"{Idempotency-Key:", `{Idempotency-Key: "${operation_id}", Reference:`, "Idempotency-Key must have {{operation_id}}"},
		{"{Authorization:", `{x-idempotency-key: "{{details.v}}", Authorization:`, "x-idempotency-key must have {{operation_id}}"},
		{"{v: v}", "{w: v}", "record.details has w"},
	}
	for _, status := range []string{"200", "307", "408", "409", "425", "429", "500", "503"} {
		cases = append(cases, [3]string{"422", status, "request.refused has " + status}, [3]string{"404", status, "lookup.absent has " + status})
	}
	for _, c := range cases {
		_, err := Load(changed(t, c[0], c[1]), ignore)
		if !errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "sk_1") {
			t.Errorf("with %s: got %v, want %q", c[1], err, c[2])
		}
	}
}

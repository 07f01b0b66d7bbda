package service_test

import (
	"slices"
	"testing"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
)

func TestOpenAPIDocumentHasEachFilter(t *testing.T) {
	for call, query := range map[string]api.Query{
		"GET /v1/operations": slices.Concat(api.OperationQuery(&admin.Filter{}),
			api.GrantLookupQuery(new(string), new(string)), api.KeyLookupQuery(&api.KeyLookup{})),
		"GET /v1/operations.csv": api.OperationExportQuery(&admin.Filter{}),
		"GET /v1/grants/unused":  api.GrantQuery(&api.GrantFilter{}),
		"GET /v1/approvals":      api.ReviewQuery(&approvals.Filter{}),
		"GET /v1/approvals.csv":  api.ReviewExportQuery(&approvals.Filter{}, new(string)),
		"GET /v1/admin-log":      api.LogQuery(&admin.LogFilter{}),
		"GET /v1/admin-log.csv":  api.LogExportQuery(&admin.LogFilter{}),
	} {
		var documented []string
		for _, reference := range apiSpec().calls[call]["parameters"].([]any) {
			if parameter, _ := apiSpec().resolve(reference, ""); parameter["in"] == "query" {
				documented = append(documented, parameter["name"].(string))
			}
		}
		for _, name := range query.Names() {
			if !slices.Contains(documented, name) {
				t.Errorf("%s accepts the parameter %s, which isn't in openapi.yaml", call, name)
			}
		}
	}
}

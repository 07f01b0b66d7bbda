package mongostore

import (
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// Older versions store this value. If the test fails, change the code, not the value.
func TestFormatOfClaims(t *testing.T) {
	filter := claimsFilter(driver.Caller{
		IdentityProvider: "https://id.example", Tenant: "acme", Principal: "alic\u00e9",
	})
	got := fmt.Sprintf("%s %x", filter[0].Key, filter[0].Value)
	want := "_id cc9e41f548e47f65dbf086ca8aff775d0377a292097c562579b8d91bb82a9133"
	if got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}

func TestFormatOfPausedKinds(t *testing.T) {
	document := bson.Raw(must.Value(bson.Marshal(settings{Paused: []string{"pay"}})))
	equal(t, "the field paused", document.Lookup("paused").String(), `["pay"]`)
}

func TestFormatOfAdminEntryID(t *testing.T) {
	equal(t, "the prefix", adminEntryPrefix, "admin ")
	got := adminEntryID(driver.Position{At: time.UnixMicro(255), ID: driver.OperationID{1}})
	equal(t, "the ID", got, "admin 00000000000000ff 01000000000000000000000000000000")
}

func TestFormatOfDocumentIDs(t *testing.T) {
	equal(t, "the settings", settingsID, "settings")
	equal(t, "the record of the migration", migrationID, "migrated to 4")
	equal(t, "the record of the names", namesID, "names")
	equal(t, "the retention periods", retentionsID, "retentions")
	equal(t, "the prefix of a rate limit", rateLimitPrefix, "pace ")
	quota := quotaFilter(driver.QuotaSlot{Quota: [32]byte{0xab}})
	equal(t, "a quota", fmt.Sprint(quota[0].Value),
		"count ab00000000000000000000000000000000000000000000000000000000000000")
}

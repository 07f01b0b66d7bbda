package mongostore

import (
	"crypto/sha256"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
)

// claimsFilter selects the document that holds a requester's claims. The format of its ID is frozen, because
// all releases that share the store must count the same claims.
func claimsFilter(c driver.Caller) bson.D {
	return doc("_id", sha256.Sum256(fmt.Appendf(nil, "%x %x %x", c.IdentityProvider, c.Tenant, c.Principal)))
}

// quotaFilter selects the document that holds a quota's slots. Its ID is a string, because in the store's
// collection, every binary ID belongs to a row.
func quotaFilter(p driver.QuotaSlot) bson.D { return doc("_id", fmt.Sprintf("count %x", p.Quota)) }

// adminEntryID returns the document ID of an audit log entry. The IDs sort in the order of their positions, so
// the log needs no index of its own.
func adminEntryID(p driver.Position) string {
	return fmt.Sprintf("%s%016x %x", adminEntryPrefix, max(0, p.At.UnixMicro()), p.ID[:])
}

// adminEntryPrefix starts the ID of every audit log entry, and no other ID.
const adminEntryPrefix = "admin "

// settingsID is the ID of the settings document. It is in the same collection as the rows, so that the
// settings can't survive the loss of the rows.
const settingsID = "settings"

// retentionsID is the ID of the document with the kinds' retention periods.
const retentionsID = "retentions"

// migrationID is the ID of the document that records the migration. It has its own document, because the previous
// release drops unknown fields when it replaces the settings.
const migrationID = "migrated to 4"

// namesID is the ID of the namesRecord, which has its own document for the same reason.
const namesID = "names"

// nameID returns the ID of the nameDoc for a claim's hash.
func nameID(hash [32]byte) driver.OperationID { return driver.OperationID(hash[:16]) }

// rateLimitPrefix precedes the receiver in the ID of a chat's rate limit state.
const rateLimitPrefix = "pace "

package mongostore

import (
	"crypto/sha256"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
)

// claimsOf selects the document with an asker's claims. The format of its ID is frozen, because released instances on
// the same store must count the same claims.
func claimsOf(c driver.Caller) bson.D {
	return doc("_id", sha256.Sum256(fmt.Appendf(nil, "%x %x %x", c.IdentityProvider, c.Tenant, c.Principal)))
}

// countOf selects the document with a count's places. Its ID is a string, because each binary ID is that of a row.
func countOf(p driver.Place) bson.D { return doc("_id", fmt.Sprintf("count %x", p.Count)) }

// adminEntryID returns the ID of an entry's document. IDs sort as their positions do, so the entries need no index of their own.
func adminEntryID(p driver.Position) string {
	return fmt.Sprintf("%s%016x %x", adminEntryIDs, max(0, p.At.UnixMicro()), p.ID[:])
}

// adminEntryIDs begins the ID of each entry, and no other ID.
const adminEntryIDs = "admin "

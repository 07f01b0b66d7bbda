package desk

import (
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// An application often names a user alice, while her token names her alice@example.com. Nothing proves that the two are
// one user, so this link only ever blocks an approval [Q3].

// mayBeSameUser reports whether a and b must not count as two users for an approval.
func (p *People) mayBeSameUser(a, b userNames) bool {
	return p.isLinkedUser(a, b) || p.shareMailbox(a, b)
}

// shareMailbox reports whether one user's bare name is the part before the @ in an address of the other. Two entries in
// the list declare that they are different users.
func (p *People) shareMailbox(a, b userNames) bool {
	return p.isMailboxOf(a, b) || p.isMailboxOf(b, a)
}

func (p *People) isMailboxOf(bare, addressed userNames) bool {
	names := []string{bare.name}
	if bare.email == "" { // otherwise, isLinkedUser compares the whole address
		names = append(names, bare.username)
	}
	addresses := append([]string{addressed.name, addressed.email}, p.aliasNames[lookalike.Fold(addressed.name)]...)
	return slices.ContainsFunc(addresses, func(address string) bool {
		mailbox, _, isAddress := strings.Cut(address, "@")
		if !isAddress || mailbox == "" {
			return false
		}
		return slices.ContainsFunc(names, func(name string) bool {
			if !lookalike.Alike(name, mailbox) {
				return false
			}
			return !p.listsEither(name, bare.name) || !p.listsEither(address, addressed.name)
		})
	})
}

func (p *People) listsEither(a, b string) bool { return p.HasName(a) || p.HasName(b) }

package config

import (
	"slices"
	"strings"
)

// synonyms maps names that users expect from other tools to Pawl's commands, flags, and configuration keys.
func synonyms() map[string]string {
	return map[string]string{
		"audit-log":     "admin-log",
		"cancel":        "withdraw",
		"init":          "migrate",
		"notifications": "notices",
		"reject":        "deny",
		"request":       "ask",

		"reason": "why",
		"why":    "reason",
		"yes":    "seen",

		"auto_approve": "free",
		"permissions":  "rights",
		"policies":     "approvals",
		"rules":        "approvals",
		"users":        "people",
	}
}

// Suggest returns the known name that the user probably meant, or "" if there is none. A synonym takes precedence over
// a typo, because "rules" is only one letter away from the unrelated key "roles".
func Suggest(name string, known []string) string {
	if synonym, ok := synonyms()[name]; ok && slices.Contains(known, synonym) {
		return synonym
	}
	if len(name) < 3 { // it would resemble too many names
		return ""
	}
	var candidates []string
	for _, k := range known {
		if strings.HasPrefix(k, name) || isTypo(name, k) {
			candidates = append(candidates, k)
		}
	}
	if candidates == nil {
		return ""
	}
	return nearestName(name, candidates)
}

// isTypo reports whether name differs from known by two swapped letters or one edit. Long names allow two edits, which
// would turn a short name into a different word.
func isTypo(name, known string) bool {
	for i := 1; i < len(name); i++ {
		if name[:i-1]+name[i:i+1]+name[i-1:i]+name[i+1:] == known {
			return true
		}
	}
	edits := editDistance(name, known)
	return edits <= 1 || edits == 2 && len(known) >= 8
}

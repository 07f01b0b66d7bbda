package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/admin"
)

// maxOpenDuplicates keeps the warning of a recurring action from pushing the buttons far down on a phone.
const maxOpenDuplicates = 3

// DuplicateGroups returns the most important duplicates and, if there are more, a second group to collapse. One
// duplicate for each severe warning comes first, so that many successes can't hide a denial or a pending request.
func (r requestView) DuplicateGroups() [][]admin.SameAction {
	var distinct, repeated, harmless []admin.SameAction
	seen := map[string]bool{}
	for _, same := range r.SameAction {
		switch w := duplicateWarning(same); {
		case w.Tone != "bad":
			harmless = append(harmless, same)
		case seen[w.Headline]:
			repeated = append(repeated, same)
		default:
			seen[w.Headline] = true
			distinct = append(distinct, same)
		}
	}
	all := slices.Concat(distinct, repeated, harmless)
	if len(all) <= maxOpenDuplicates {
		return [][]admin.SameAction{all}
	}
	return [][]admin.SameAction{all[:maxOpenDuplicates], all[maxOpenDuplicates:]}
}

// CountStates returns the number of duplicates in each state, such as "6 succeeded, 1 failed".
func (v *pageContext) CountStates(duplicates []admin.SameAction) (string, error) {
	var words []string
	counts := map[string]int{}
	for _, same := range duplicates {
		state, err := v.StateOfDuplicate(same)
		if err != nil {
			return "", err
		}
		if counts[state.Word] == 0 {
			words = append(words, state.Word)
		}
		counts[state.Word]++
	}
	for i, word := range words {
		words[i] = fmt.Sprint(counts[word], " ", word)
	}
	return strings.Join(words, ", "), nil
}

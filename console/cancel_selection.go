package console

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file carries the ticks and the reason of the cancel form from one list to the next. They travel in the address,
// encrypted, so that Back and a reload show them without another submission.

// maxSelectionAddress keeps an address within the 8 KiB that proxies accept by default, also as a referrer. The
// response's headers must fit into nginx's 4 KiB.
const maxSelectionAddress = 3500

// A selection is what the user has entered in the cancel form.
type selection struct {
	IDs    []byte // 16 bytes for each action
	Reason string
}

// showWithSelection shows the list that the submitted form asks for, and keeps the form's selection.
func (v *pageContext) showWithSelection() error {
	v.r.PostForm["id"] = slices.Compact(slices.Sorted(slices.Values(v.r.PostForm["id"])))
	s := selection{Reason: v.Value("reason")}
	for _, text := range v.r.PostForm["id"] {
		if id, err := rules.ParseID(text); err == nil {
			s.IDs = append(s.IDs, id[:]...)
		}
	}
	changes := []string{
		"after", v.Value("after"), "further", v.Value("further"),
		"selection", v.console.sealer.seal(v.selectionPurpose(), s, v.console.options.Lifetime),
	}
	if len(v.Link("health/cancel", changes...)) > maxSelectionAddress {
		return serveCancelForm(v)
	}
	return v.redirectWithFilters("health/cancel", changes...)
}

func (v *pageContext) selectionPurpose() string { return "selection " + v.formPurpose() }

// restoreSelection fills the form from the address. It returns false if the selection is expired, or another's.
func (v *pageContext) restoreSelection() bool {
	if v.r.Method != http.MethodGet || v.Value("selection") == "" {
		return true
	}
	var s selection
	if !v.console.sealer.open(v.selectionPurpose(), v.Value("selection"), &s) {
		return false
	}
	v.r.Form.Set("reason", cmp.Or(v.Value("reason"), s.Reason)) // a draft is newer
	for id := range slices.Chunk(s.IDs, len(driver.OperationID{})) {
		v.r.PostForm.Add("id", driver.OperationID(id).String())
	}
	return true
}

package api

import (
	"context"
	"iter"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
)

// FillOperations returns a page of operations that is full unless it is the last. One call of list scans a bounded
// number of operations, so that can take many calls.
func FillOperations(
	ctx context.Context, list func(context.Context, admin.Filter) (OperationList, error), f admin.Filter,
) (OperationList, error) {
	size := driver.PageSize(f.Limit)
	filled, err := list(ctx, f)
	for err == nil && filled.Next != "" && len(filled.Operations) < size {
		f.Cursor = filled.Next
		f.Limit = size - len(filled.Operations)
		var page OperationList
		page, err = list(ctx, f)
		filled.Operations = append(filled.Operations, page.Operations...)
		filled.Next = page.Next
	}
	if err != nil {
		return OperationList{}, err
	}
	return filled, nil
}

// A RequestLister returns one page of approval requests.
type RequestLister func(approvals.Filter) (ReviewList, error)

// RequestPages returns the pages of a list, from f's cursor until the last page or the first error. A page can be
// empty.
func RequestPages(f approvals.Filter, list RequestLister) iter.Seq2[ReviewList, error] {
	return func(yield func(ReviewList, error) bool) {
		for f := f; ; { // a copy, so that the sequence can be read again
			page, err := list(f)
			if !yield(page, err) || err != nil || page.Next == "" {
				return
			}
			f.Cursor = page.Next
		}
	}
}

// defaultRequestsPerPage is the size of a page of requests whose filter has no limit.
const defaultRequestsPerPage = 50

// FillRequests is like [FillOperations] for approval requests. f must have no limit.
func FillRequests(f approvals.Filter, list RequestLister) (ReviewList, error) {
	filled, err := list(f)
	for err == nil && filled.Next != "" && len(filled.Approvals) < defaultRequestsPerPage {
		f.Cursor = filled.Next
		f.Limit = defaultRequestsPerPage - len(filled.Approvals)
		var page ReviewList
		page, err = list(f)
		filled.Approvals = append(filled.Approvals, page.Approvals...)
		filled.Next = page.Next
	}
	if err != nil {
		return ReviewList{}, err
	}
	return filled, nil
}

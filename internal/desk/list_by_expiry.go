package desk

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file lists pending requests in the order in which they expire.

// An expiryKey is a pending request's sort key in the ByExpiry order.
type expiryKey struct {
	due     time.Time
	askedAt time.Time
	id      driver.OperationID
}

func (p expiryKey) compare(other expiryKey) int {
	return cmp.Or(p.due.Compare(other.due), p.askedAt.Compare(other.askedAt), bytes.Compare(p.id[:], other.id[:]))
}

func (p expiryKey) cursor() string {
	return expiryPrefix + driver.Position{At: p.due, ID: p.id}.Cursor() + "." + driver.Position{At: p.askedAt}.Cursor()
}

// parseExpiryCursor is the inverse of expiryKey.cursor. An empty cursor gives a key that sorts before all requests.
func parseExpiryCursor(cursor string) (expiryKey, error) {
	if cursor == "" {
		return expiryKey{}, nil
	}
	rest, hasPrefix := strings.CutPrefix(cursor, expiryPrefix)
	first, second, _ := strings.Cut(rest, ".")
	due, dueErr := driver.ParseCursor(first)
	asked, askedErr := driver.ParseCursor(second)
	if !hasPrefix || first == "" || second == "" || dueErr != nil || askedErr != nil {
		return expiryKey{}, errInvalid(
			"%.100q isn't a cursor for this order; use the one that came with the previous page", cursor)
	}
	return expiryKey{due: due.At, askedAt: asked.At, id: due.ID}, nil
}

// An expiryItem is a pending request that is being sorted by expiry.
type expiryItem struct {
	expiryKey
	isOrdered bool
	known     driver.Known // zero if the details exceed maxCachedDetailsSize
}

// fillByExpiry fills a page with pending requests, earliest deadline first, and returns their counts. No index covers
// the deadlines, so it reads all pending requests and sorts them in memory.
func (d *Desk) fillByExpiry(ctx context.Context, query listQuery, page *pageBuilder) (*Counts, error) {
	after, err := parseExpiryCursor(page.next)
	if err != nil {
		return nil, err
	}
	var queue []expiryItem
	counts, err := d.countPending(ctx, query, func(known driver.Known) {
		req := known.Request
		item := expiryItem{
			expiryKey: expiryKey{due: req.AnswerBy, askedAt: req.AskedAt, id: req.ID},
			isOrdered: rules.TraitsOf(req.Intent.Kind).IsOrdered,
		}
		if len(req.Intent.Details) <= maxCachedDetailsSize {
			item.known = known
		}
		queue = append(queue, item)
	})
	if err != nil {
		return nil, err
	}
	sortByExpiry(queue)
	for _, item := range queue {
		if item.compare(after) <= 0 {
			continue
		}
		known := item.known
		if known.Request == nil {
			if known, err = d.find(ctx, item.id); err != nil {
				return nil, err
			}
		}
		if stage, _ := known.Stage(); stage == driver.StageWaiting && !page.add(known, item.cursor()) {
			return &counts, nil
		}
	}
	page.next = nonPendingPrefix
	if query.Waiting {
		page.next = ""
	}
	return &counts, nil
}

// sortByExpiry sorts a newest-first queue by deadline, earliest first.
//
// The requests of ordered kinds must stay in submission order. Each one therefore inherits the deadline of any later
// one that expires sooner.
func sortByExpiry(queue []expiryItem) {
	var due time.Time // the earliest deadline among the ordered requests visited so far
	for i, item := range queue {
		if !item.isOrdered {
			continue
		}
		if due.IsZero() || item.due.Before(due) {
			due = item.due
		}
		queue[i].due = due
	}
	slices.SortFunc(queue, func(a, b expiryItem) int { return a.compare(b.expiryKey) })
}

package access

import (
	"context"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/requester"
	"github.com/pawl-go/pawl/internal/rules"
)

// Result returns what a caller has under one ID. It requires Execute, and shows only what [Session.Review] and
// [Session.Status] do. The request in its result has no link.
func (s *Session) Result(ctx context.Context, query api.ResultQuery) (api.Result, error) {
	search, err := s.parseResultQuery(query)
	if err != nil {
		return api.Result{}, err
	}
	search.Read = func(ctx context.Context) (requester.Review, error) {
		review, err := s.ReviewRevision(ctx, query.ID, query.Revision, query.Caller)
		return requester.Review(review), err
	}
	search.Status = func(ctx context.Context, r pawl.Request) (pawl.Operation, error) {
		body, err := api.RequestOf(r)
		if err != nil {
			return pawl.Operation{}, err
		}
		body.From = query.From
		op, err := s.Status(ctx, body)
		return op.ToPublic(), err
	}
	found, err := search.Run(ctx)
	if err != nil {
		return api.Result{}, err
	}
	result := api.Result{ID: query.ID, IsKey: found.IsKey, NextRevision: found.NextRevision}
	if found.Request.ID != "" {
		result.Request = &api.LinkedReview{Review: approvals.Review(found.Request)}
	}
	if found.Operation.ID != "" {
		result.Operation = new(api.View(found.Operation))
	}
	return result, nil
}

// parseResultQuery checks the Execute permission, and returns the search without its functions.
func (s *Session) parseResultQuery(query api.ResultQuery) (requester.Search, error) {
	caller, err := s.authorize(Execute, query.Caller)
	if err != nil {
		return requester.Search{}, err
	}
	search := requester.Search{ID: query.ID, Revision: query.Revision, Kind: query.Kind}
	if query.Caller != nil {
		search.For = pawl.Caller(caller)
	}
	if query.Kind != "" {
		if err := rules.CheckKind(query.Kind); err != nil {
			return requester.Search{}, err
		}
	}
	if query.Intent != nil {
		search.Intent, err = pawl.NewIntent(query.Intent.Kind, query.Intent.Details)
	}
	return search, err
}

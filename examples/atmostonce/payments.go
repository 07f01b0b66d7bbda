package main

import (
	"context"

	"github.com/pawl-go/pawl"
)

type Payments struct{ api PaymentAPI } // your provider's client, with retries turned off

func (p Payments) Perform(ctx context.Context, c pawl.Call[Refund]) (pawl.Outcome, error) {
	record, err := p.api.CreateRefund(ctx, c.OperationID, c.Intent.Order, c.Intent.Amount)
	if err != nil {
		return pawl.Outcome{}, err // unknown: the provider may have made the refund
	}
	return outcomeOf(record.Status, record.ID), nil
}

func outcomeOf(status, id string) pawl.Outcome {
	switch status {
	case "succeeded":
		return pawl.Succeeded(id)
	case "failed":
		return pawl.FailedRecord(id, "the provider declined the refund")
	case "pending":
		return pawl.Pending(id)
	}
	return pawl.Outcome{} // unknown
}

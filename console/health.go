package console

import (
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

// overviewDays is the number of calendar days, including today, that the overview of approvals covers.
const overviewDays = 30

// A healthPage is the data for the page that shows open problems, and how approvals and operations are going.
type healthPage struct {
	access.Health
	inboxPage // without pending requests

	Approvals    access.Overview
	Unstarted    []requestView
	StartedCount int
	Chart        chart         // of the approvals, or else of the operations
	Median       time.Duration // time to a decision
	Medians      medianChart
}

// OpenProblems returns the number of items that the page lists first.
func (p healthPage) OpenProblems() int {
	n := p.Problems + p.Warnings + p.Unsettled.BlockedCount()
	counts := []int{p.Unsettled.NeedOperator, p.Disputed, len(p.Unfulfilled.Rows)}
	if p.Backlog != nil {
		counts = append(counts, p.Backlog.Undelivered, p.Backlog.Expiring)
	}
	for _, count := range counts {
		n += min(count, 1)
	}
	return n
}

// ExpiredSince returns the start of the period in which the page counts expired requests, for a link's filter.
func (p healthPage) ExpiredSince() string {
	return p.Now.Add(-access.HealthPeriod).UTC().Format(time.RFC3339)
}

func serveHealth(v *pageContext) (err error) {
	var p healthPage
	p.Health, err = v.session.Health(v.ctx)
	if err != nil {
		return err
	}
	if err := p.readOperations(v); err != nil {
		return err
	}
	v.Now, v.Section = p.Now, "health"
	if p.Unfulfilled, err = v.readUnfulfilled(historyScans); err != nil {
		return err
	}
	if err := p.readApprovals(v); err != nil {
		return err
	}
	operations := newPeriodChart(p.Since, p.Now, v.Zone)
	operations.fill("Operations", p.Started, []chartSeries{
		{Key: "succeeded", Name: "succeeded"},
		{Key: "failed", Name: "failed or canceled"},
		{Key: rules.StatusMaybeDone, Name: "maybe done"},
		{Key: access.InProgress, Name: "in progress"},
		{Key: access.NeedsOperator, Name: "needs an operator"},
	})
	p.StartedCount = operations.Total
	if p.Chart.Total == 0 {
		p.Chart = operations
	}
	return v.render("health", "Health", p)
}

func (p *healthPage) readApprovals(v *pageContext) (err error) {
	p.Chart = newDailyChart(overviewDays, p.Now, v.Zone)
	p.Approvals, err = v.session.Overview(v.ctx, p.Chart.Columns[0].From, p.Now)
	if err != nil {
		return err
	}
	if p.Approvals.Truncated {
		p.Chart = newPeriodChart(p.Approvals.Since, p.Now, v.Zone)
	}
	p.Chart.fill("Requests", p.Approvals.Submitted, []chartSeries{
		{Key: access.AutoApproved, Name: access.AutoApproved},
		{Key: rules.RequestApproved, Name: rules.RequestApproved},
		{Key: "failed", Name: "approved, failed"},
		{Key: access.CanceledUnsent, Name: "approved, canceled"},
		{Key: access.NeverRan, Name: requestState(access.NeverRan).Word},
		{Key: rules.RequestDenied, Name: rules.RequestDenied},
		{Key: rules.RequestExpired, Name: "expired undecided"},
	})
	p.Median = medianWait(p.Approvals.Decisions)
	p.Medians = newMedianChart(p.Chart, p.Approvals.Decisions)
	for _, r := range p.Approvals.OldestUnstarted {
		p.Unstarted = append(p.Unstarted, requestView{Review: approvals.Review(r)})
	}
	return nil
}

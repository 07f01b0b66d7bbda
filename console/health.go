package console

import (
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
)

// overviewDays is the number of calendar days, including today, that the overview of approvals covers.
const overviewDays = 30

// A healthPage is the data for the page that shows the store's problems, and how approvals and operations are going.
type healthPage struct {
	access.Health
	Unsettled access.Unsettled
	Chart     chart

	Approvals     access.Overview
	ApprovalChart chart
	Unstarted     []requestView
}

func serveHealth(v *visit) (err error) {
	var p healthPage
	p.Health, err = v.session.Health(v.ctx)
	if err != nil {
		return err
	}
	v.Now, v.Section = p.Now, "health"
	p.Unsettled, err = v.session.Unsettled(v.ctx)
	if err != nil {
		return err
	}
	p.Chart = newEvenChart(p.Since, p.Now, v.Zone)
	p.Chart.fill("operations that started", p.Started, []tab{
		{View: "succeeded", Name: "succeeded"},
		{View: "failed", Name: "failed"},
		{View: access.InProgress, Name: "in progress"},
		{View: access.NeedsPerson, Name: "needs an operator"},
	})
	if err := p.readApprovals(v); err != nil {
		return err
	}
	return v.render("health", "Health", p)
}

func (p *healthPage) readApprovals(v *visit) (err error) {
	p.ApprovalChart = newDailyChart(overviewDays, p.Now, v.Zone)
	p.Approvals, err = v.session.Overview(v.ctx, p.ApprovalChart.Columns[0].From, p.Now)
	if err != nil {
		return err
	}
	if p.Approvals.Cut {
		p.ApprovalChart = newEvenChart(p.Approvals.Since, p.Now, v.Zone)
	}
	var series []tab
	outcomes := []string{access.AutoApproved, rules.RequestApproved, rules.RequestDenied, rules.RequestExpired}
	for _, name := range outcomes {
		series = append(series, tab{View: name, Name: name})
	}
	p.ApprovalChart.fill("requests that were submitted", p.Approvals.Submitted, series)
	for _, r := range p.Approvals.OldestUnstarted {
		p.Unstarted = append(p.Unstarted, requestView{approvals.Review(r)})
	}
	return nil
}

package console

import (
	"time"

	"github.com/pawl-go/pawl/internal/access"
)

// serveHealth shows the store's problems and warnings, the backlog, and a chart of recent operations.
func serveHealth(v *visit) error {
	h, err := v.session.Health(v.ctx)
	if err != nil {
		return err
	}
	unsettled, err := v.session.Unsettled(v.ctx)
	if err != nil {
		return err
	}
	v.Now, v.Section = h.Now, "health"
	return v.render("health", "Health", struct {
		access.Health
		Unsettled access.Unsettled
		Chart     chart
	}{h, unsettled, buildChart(h)})
}

const chartColumns = 24

// A chart is a stacked bar chart of operations, with one column per interval of start times and one series per current
// outcome. Coordinates are percentages of the SVG's size.
type chart struct {
	Series         []tab
	Columns        [chartColumns]column
	Step           time.Duration // the interval that one column covers
	Total, Highest int           // number of operations in all columns, and in the tallest
}

type column struct {
	From   time.Time
	X      float64
	Total  int
	Blocks []block // one for each series
}

type block struct {
	tab
	Count     int
	Y, Height float64
}

func buildChart(h access.Health) chart {
	c := chart{
		Series: []tab{
			{"succeeded", "succeeded"},
			{"failed", "failed"},
			{access.InProgress, "in progress"},
			{access.NeedsPerson, "needs a person"},
		},
		Step: max(h.Now.Sub(h.Since)/chartColumns, time.Millisecond),
	}
	for _, series := range c.Series {
		var counts [chartColumns]int
		for _, at := range h.Started[series.View] {
			if !at.Before(h.Since) {
				counts[min(at.Sub(h.Since)/c.Step, chartColumns-1)]++
			}
		}
		for i, n := range counts {
			col := &c.Columns[i]
			col.Blocks, col.Total = append(col.Blocks, block{tab: series, Count: n}), col.Total+n
			c.Total, c.Highest = c.Total+n, max(c.Highest, col.Total)
		}
	}
	for i := range c.Columns {
		col, y := &c.Columns[i], 100.0
		col.From, col.X = h.Since.Add(time.Duration(i)*c.Step), 0.4+100*float64(i)/chartColumns
		for j := range col.Blocks {
			if b := &col.Blocks[j]; b.Count > 0 {
				b.Height = max(2, 94*float64(b.Count)/float64(c.Highest)) // one failure among thousands stays visible
				y -= b.Height
				b.Y = y
			}
		}
	}
	return c
}

package console

import (
	"slices"
	"time"

	"github.com/pawl-go/pawl/internal/access"
)

// A medianChart is a line chart of the median time to a decision, with the columns of a bar chart. Coordinates are
// percentages of the SVG's size.
type medianChart struct {
	Step    time.Duration
	Columns []column
	Points  []medianPoint // only for the columns that have a decision
	Top     time.Duration // the value at the top of the y-axis
}

type medianPoint struct {
	Label     string
	Median    time.Duration
	Decisions int
	X, Y      float64
	Previous  *medianPoint // the point of the column before, or nil if it has none
}

// newMedianChart groups decisions by the time of their request. bars must be filled.
func newMedianChart(bars chart, decisions []access.Decision) medianChart {
	byColumn := map[int][]access.Decision{}
	for _, d := range decisions {
		i := bars.columnAt(d.AskedAt)
		byColumn[i] = append(byColumn[i], d)
	}
	c := medianChart{Step: bars.Step, Columns: bars.Columns, Top: time.Second}
	for i := range bars.Columns {
		c.Top = max(c.Top, medianWait(byColumn[i]))
	}
	var previous *medianPoint
	for i, col := range bars.Columns {
		if len(byColumn[i]) == 0 {
			previous = nil
			continue
		}
		p := medianPoint{
			Label: col.Label, Median: medianWait(byColumn[i]), Decisions: len(byColumn[i]),
			X: col.Center, Previous: previous,
		}
		p.Y = 100 - 100*p.Median.Seconds()/c.Top.Seconds()
		c.Points = append(c.Points, p)
		previous = &p
	}
	return c
}

// medianWait returns zero if there are no decisions.
func medianWait(decisions []access.Decision) time.Duration {
	var waits []time.Duration
	for _, d := range decisions {
		waits = append(waits, d.Waited)
	}
	if len(waits) == 0 {
		return 0
	}
	slices.Sort(waits)
	return (waits[(len(waits)-1)/2] + waits[len(waits)/2]) / 2
}

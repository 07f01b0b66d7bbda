package console

import (
	"sort"
	"time"
)

// A chart is a stacked bar chart with one column per interval of time. Coordinates are percentages of the SVG's size.
type chart struct {
	Subject        string // what a bar counts
	Series         []tab
	Columns        []column
	Step           time.Duration // the interval that one column covers
	BarWidth       float64
	Total, Highest int // the sum of all columns, and that of the tallest
}

type column struct {
	From   time.Time
	Label  string
	X      float64
	Total  int
	Blocks []block // one for each series
}

type block struct {
	tab
	Count     int
	Y, Height float64
}

// newEvenChart returns an empty chart that divides a period into equal columns.
func newEvenChart(since, now time.Time, zone *time.Location) chart {
	const columns = 24
	c := chart{Step: max(now.Sub(since)/columns, time.Millisecond)}
	layout := time.TimeOnly
	if c.Step > time.Hour {
		layout = "2 Jan 15:04"
	}
	for i := range time.Duration(columns) {
		from := since.Add(i * c.Step)
		c.Columns = append(c.Columns, column{From: from, Label: from.In(zone).Format(layout)})
	}
	return c
}

// newDailyChart returns an empty chart of calendar days that ends with today.
func newDailyChart(days int, now time.Time, zone *time.Location) chart {
	c := chart{Step: 24 * time.Hour}
	year, month, today := now.In(zone).Date()
	for day := today - days + 1; day <= today; day++ {
		c.Columns = append(c.Columns, column{
			From:  time.Date(year, month, day, 0, 0, 0, 0, zone),
			Label: time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Format("2 Jan"), // a zone can skip midnight
		})
	}
	return c
}

// Middle returns the column that starts in the middle of the axis.
func (c chart) Middle() column { return c.Columns[len(c.Columns)/2] }

// fill counts each series' times, which are keyed by its View, and lays out the bars.
func (c *chart) fill(subject string, times map[string][]time.Time, series []tab) {
	c.Subject, c.Series = subject, series
	for _, s := range series {
		counts := make([]int, len(c.Columns))
		for _, at := range times[s.View] {
			next := sort.Search(len(c.Columns), func(i int) bool { return c.Columns[i].From.After(at) })
			if next > 0 {
				counts[next-1]++
			}
		}
		for i, n := range counts {
			col := &c.Columns[i]
			col.Blocks = append(col.Blocks, block{tab: s, Count: n})
			col.Total += n
			c.Total += n
			c.Highest = max(c.Highest, col.Total)
		}
	}
	pitch := 100 / float64(len(c.Columns))
	c.BarWidth = 0.8 * pitch
	for i := range c.Columns {
		col, y := &c.Columns[i], 100.0
		col.X = (float64(i) + 0.1) * pitch
		for j := range col.Blocks {
			if b := &col.Blocks[j]; b.Count > 0 {
				b.Height = max(2, 94*float64(b.Count)/float64(c.Highest)) // one failure among thousands stays visible
				y -= b.Height
				b.Y = y
			}
		}
	}
}

package console

import (
	"math"
	"slices"
	"sort"
	"time"
)

// A chart is a stacked bar chart with one column per interval of time. Coordinates are percentages of the SVG's size.
type chart struct {
	Subject        string       // what a bar counts
	Series         []barSegment // with their totals
	Gridlines      []gridline
	Columns        []column
	Step           time.Duration // the interval that one column covers
	BarWidth       float64
	Total, Highest int // the sum of all columns, and that of the tallest
}

type column struct {
	From      time.Time
	Label     string
	OnAxis    bool // the x-axis shows the label
	X, Center float64
	Total     int
	Blocks    []barSegment // one for each series
}

type barSegment struct {
	chartSeries
	Count     int
	Y, Height float64
}

// A gridline is a horizontal line with its value on the y-axis.
type gridline struct {
	Value int
	Y     float64
}

// newPeriodChart returns an empty chart that covers a period with columns that start at round times.
func newPeriodChart(since, now time.Time, zone *time.Location) chart {
	const maxColumns = 30
	for _, minutes := range []struct{ column, label int }{{1, 10}, {5, 30}, {15, 120}, {60, 360}} {
		c := chart{Step: time.Duration(minutes.column) * time.Minute}
		if now.Sub(since) > maxColumns*c.Step {
			continue
		}
		_, seconds := since.In(zone).Zone()
		offset := time.Duration(seconds) * time.Second
		start := slices.MinFunc([]time.Time{since, now.Add(-10 * c.Step)}, time.Time.Compare)
		for from := start.Add(offset).Truncate(c.Step).Add(-offset); !from.After(now); from = from.Add(c.Step) {
			local := from.In(zone)
			onAxis := (60*local.Hour()+local.Minute())%minutes.label == 0
			c.Columns = append(c.Columns, column{From: from, Label: local.Format("15:04"), OnAxis: onAxis})
		}
		return c
	}
	return newDailyChart(int(now.Sub(since)/(24*time.Hour))+2, now, zone)
}

// newDailyChart returns an empty chart of calendar days that ends with today.
func newDailyChart(days int, now time.Time, zone *time.Location) chart {
	c := chart{Step: 24 * time.Hour}
	year, month, today := now.In(zone).Date()
	for day := today - days + 1; day <= today; day++ {
		c.Columns = append(c.Columns, column{
			From:   time.Date(year, month, day, 0, 0, 0, 0, zone),
			Label:  time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Format("2 Jan"), // a zone can skip midnight
			OnAxis: (today-day)%max(1, days/4) == 0,
		})
	}
	return c
}

// scale adds gridlines at round numbers, and returns the value of the top one.
func (c *chart) scale() int {
	step := 1
	for i := 0; 4*step < c.Highest; i++ {
		step = []int{1, 2, 5}[i%3] * int(math.Pow10(i/3))
	}
	top := max(1, (c.Highest+step-1)/step) * step
	for value := 0; value <= top; value += step {
		c.Gridlines = append(c.Gridlines, gridline{Value: value, Y: 100 - 100*float64(value)/float64(top)})
	}
	return top
}

// fill counts each series' times, which are keyed by its Key, and lays out the bars.
func (c *chart) fill(subject string, times map[string][]time.Time, series []chartSeries) {
	c.Subject = subject
	for _, s := range series {
		counts := make([]int, len(c.Columns))
		for _, at := range times[s.Key] {
			if i := c.columnAt(at); i >= 0 {
				counts[i]++
			}
		}
		total := barSegment{chartSeries: s}
		for i, n := range counts {
			total.Count += n
			col := &c.Columns[i]
			col.Blocks = append(col.Blocks, barSegment{chartSeries: s, Count: n})
			col.Total += n
			c.Total += n
			c.Highest = max(c.Highest, col.Total)
		}
		c.Series = append(c.Series, total)
	}
	top := c.scale()
	pitch := 100 / float64(len(c.Columns))
	c.BarWidth = 0.8 * pitch
	for i := range c.Columns {
		col, y := &c.Columns[i], 100.0
		col.X = (float64(i) + 0.1) * pitch
		col.Center = col.X + c.BarWidth/2
		for j := range col.Blocks {
			if b := &col.Blocks[j]; b.Count > 0 {
				b.Height = max(1, 100*float64(b.Count)/float64(top)) // one failure among thousands stays visible
				y -= b.Height
				b.Y = y
			}
		}
	}
}

// columnAt returns the index of the column that covers t, or -1 if t is before the first.
func (c *chart) columnAt(t time.Time) int {
	return sort.Search(len(c.Columns), func(i int) bool { return c.Columns[i].From.After(t) }) - 1
}

// A chartSeries is one color of a chart. Key selects its data and its style, and Name is its label.
type chartSeries struct{ Key, Name string }

package reference

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

// ratio matches a cell's throughput relative to the first row of its table.
var ratio = regexp.MustCompile(`\*\*([\d.]+)\*\*`)

// The chart's layout, in pixels.
const (
	chartWidth  = 900
	chartLeft   = 290 // leaves room for the names of the rows
	chartTop    = 70
	pixelsPerX  = 90 // the length of a bar whose ratio is 1
	barHeight   = 14
	groupHeight = 4*barHeight + 14
	maxRatio    = 6
)

// TestPageOfChart draws docs/performance.svg from the first table of the measurements.
func TestPageOfChart(t *testing.T) {
	_, table, _ := strings.Cut(pagetest.Read(t, measurementsPage), "### PostgreSQL\n\n")
	_, table, _ = strings.Cut(table, "\n\n") // skip the version
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")[2:]
	bottom := chartTop + groupHeight*len(rows)

	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	const title = "Throughput on PostgreSQL, relative to two handwritten SQL statements"
	add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`,
		chartWidth, bottom+50)
	add(`<title>%s</title><rect width="100%%" height="100%%" fill="white"/>`, title)
	add(`<text x="%d" y="24" font-size="17" font-weight="bold" text-anchor="middle">%s</text>`, chartWidth/2, title)

	colors := []string{"#9ecae1", "#6baed6", "#3182bd", "#08519c"}
	for i, label := range []string{"1 caller", "16 callers", "64 callers", "256 callers"} {
		x := chartLeft + i*120
		add(`<rect x="%d" y="42" width="11" height="11" fill="%s"/><text x="%d" y="52">%s</text>`,
			x, colors[i], x+16, label)
	}
	for tick := range maxRatio {
		x := chartLeft + tick*pixelsPerX
		add(`<path d="M%d %dV%d" stroke="#ddd"/><text x="%d" y="%d" text-anchor="middle">%d×</text>`,
			x, chartTop-6, bottom-6, x, bottom+10, tick)
	}
	add(`<text x="%d" y="%d">Operations per second, as a multiple of the first row (higher is better)</text>`,
		chartLeft, bottom+34)

	for i, row := range rows {
		top := chartTop + i*groupHeight
		name := strings.TrimSpace(strings.Split(row, "|")[1])
		add(`<text x="%d" y="%d" text-anchor="end">%s</text>`, chartLeft-10, top+2*barHeight+4, name)
		for j, cell := range ratio.FindAllStringSubmatch(row, len(colors)) {
			value, err := strconv.ParseFloat(cell[1], 64)
			if err != nil {
				t.Fatal(err)
			}
			y, length := top+j*barHeight, int(min(value, maxRatio)*pixelsPerX)
			add(`<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`, chartLeft, y, length, barHeight-2, colors[j])
			// The white outline keeps a grid line from crossing the digits.
			add(`<text x="%d" y="%d" font-size="11" stroke="white" stroke-width="4" paint-order="stroke">%.2f×</text>`,
				chartLeft+length+5, y+10, value)
		}
	}
	pagetest.Check(t, root+"docs/performance.svg", "chart", append(lines, "</svg>"))
}

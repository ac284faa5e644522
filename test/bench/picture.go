package main

import (
	"fmt"
	"html"
	"strings"
)

const pictureTitle = "kuberelay's CPU time as a multiple of HAProxy's"

// The picture's layout, in pixels.
const (
	pictureWidth = 720
	barsLeft     = 220 // where the bars begin
	barsTop      = 64
	barsWidth    = 430 // of the longest bar
	rowHeight    = 32
)

// picture returns a bar chart in SVG. A bar is the median of a part's ratio to HAProxy, and the
// line across it is the range.
func (r *result) picture(parts []part) string {
	type bar struct {
		label string
		spread
	}
	var bars []bar
	longest := 1.0
	for i, p := range parts {
		if p.drawn == "" {
			continue
		}
		if ratios := r.Tables[i].beside(p.figures[0]); len(ratios) > 0 {
			s := spreadOf(ratios)
			bars, longest = append(bars, bar{p.drawn, s}), max(longest, s.max)
		}
	}
	x := func(ratio float64) float64 { return barsLeft + ratio/longest*barsWidth }
	bottom := barsTop + len(bars)*rowHeight

	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="14" fill="#1f2328">`, pictureWidth, bottom+32)
	line(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	line(`<text x="12" y="26" font-size="16" font-weight="bold">%s</text>`, html.EscapeString(pictureTitle))
	line(`<text x="12" y="46" fill="#59636e">Shorter is better. Bars are medians, and lines are the range of all rounds.</text>`)
	for i, bar := range bars {
		y := barsTop + i*rowHeight + rowHeight/2
		line(`<text x="12" y="%d">%s</text>`, y+5, html.EscapeString(bar.label))
		line(`<rect x="%d" y="%d" width="%.0f" height="20" fill="#79b8ff"/>`, barsLeft, y-10, x(bar.median)-barsLeft)
		line(`<path d="M%.0f %dH%.0f" stroke="#1f2328" stroke-width="2"/>`, x(bar.min), y, x(bar.max))
		line(`<text x="%d" y="%d">%.2f</text>`, barsLeft+8, y+5, bar.median)
	}
	line(`<path d="M%.0f %dV%d" stroke="#59636e" stroke-dasharray="4"/>`, x(1), barsTop, bottom+4)
	line(`<text x="%.0f" y="%d" text-anchor="middle" fill="#59636e">HAProxy = 1</text>`, x(1), bottom+20)
	line(`</svg>`)
	return b.String()
}

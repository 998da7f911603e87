package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// captureStyle adds the classes for shapes in the default color, reverse video and underlines.
const captureStyle = "<style>.f{fill:%s}.v{fill:%s}.u{text-decoration:underline}@media(prefers-color-scheme:dark){.f{fill:%s}.v{fill:%s}}</style>\n"

// drawCapture draws one screen, without animation.
func drawCapture(to io.Writer, from io.Reader, title string) error {
	capture, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	lines, err := read(capture, math.MaxInt)
	if err != nil {
		return err
	}
	var body bytes.Buffer
	fmt.Fprintf(&body, captureStyle, light.letter, light.window, dark.letter, dark.window)
	y, width := titleHeight+margin+6, 0
	for _, line := range lines {
		for _, r := range line {
			cells := displaywidth.String(r.text)
			width = max(width, r.column+cells)
			if r.reverse {
				drawBox(&body, r, y, letterWidth*float64(cells), lineHeight)
			}
			if strings.Trim(r.text, " ▁▂▃▄▅▆▇█") != "" {
				drawRun(&body, r, y, "")
				continue
			}
			// Fonts disagree about the size of block elements.
			for _, block := range r.text {
				if block != ' ' {
					drawBox(&body, r, y, letterWidth-1, lineHeight*float64(block-'▁'+1)/8)
				}
				r.column++
			}
		}
		body.WriteString("\n")
		y += lineHeight
	}
	_, err = to.Write(window(escape(title), body.Bytes(), width, y-lineHeight))
	return err
}

// drawBox fills a rectangle in the color of r, from the bottom left corner of its first cell.
func drawBox(to *bytes.Buffer, r run, y int, width, height float64) {
	const descent = 5
	fmt.Fprintf(to, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" class="%s" shape-rendering="crispEdges"/>`,
		margin+letterWidth*float64(r.column), float64(y+descent)-height, width, height, cmp.Or(r.color, "f"))
}

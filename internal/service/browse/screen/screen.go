// Package screen runs a [browse.Model] on the terminal. It is the only package that uses tcell.
package screen

import (
	"cmp"
	"fmt"
	"os"
	"os/signal"
	"reflect"
	"strings"
	"syscall"
	"time"

	"github.com/gdamore/tcell/v3"
	"github.com/gdamore/tcell/v3/color"
	"golang.org/x/text/encoding/unicode"

	"example.com/jlq/internal/base/cells"
	"example.com/jlq/internal/service/browse"
)

const (
	// settleTime is how long the screen and the next key wait for the result of a key. Most results
	// come sooner, so nothing flickers, and keys that were typed ahead act on the right record.
	settleTime = 100 * time.Millisecond
	// frameTime is the shortest time between two frames that no key has caused.
	frameTime = 30 * time.Millisecond
	// inputLag is how long tcell may take to deliver input that it has read.
	inputLag = 10 * time.Millisecond
)

// asciiForms replace the viewer's own symbols in a locale without UTF-8.
var asciiForms = map[rune]string{
	'…': "~", '↵': "$", '─': "-", '└': "|", '▲': "^", '▸': "+", '▾': "-", '■': "#",
	'▁': ".", '▂': ".", '▃': ":", '▄': ":", '▅': "|", '▆': "|", '▇': "#",
}

// terminal draws a viewer on the screen and passes input to it. It implements [browse.Host].
type terminal struct {
	screen    tcell.Screen
	model     *browse.Model
	signals   <-chan os.Signal // delivers the signals that end the viewer
	continued chan os.Signal
	drawn     browse.Frame
	pasting   bool
	signal    os.Signal // the signal that has ended the viewer, or nil
	err       error     // why the terminal can no longer be used, or nil
}

// Run shows m until the user quits or a signal arrives, which it returns. It restores the terminal
// on every exit, also after a panic of the model.
func Run(m *browse.Model, signals <-chan os.Signal) (os.Signal, error) {
	received, err := show(m, signals)
	if err != nil || received != nil || !m.InterruptsJob() {
		return received, err
	}
	// The terminal is restored first, because the signal can end a script that started the viewer.
	if err := interruptJob(); err != nil {
		return nil, fmt.Errorf("cannot interrupt the pipeline: %w", err)
	}
	// This process gets the signal too, and must not die of it before its temporary files are removed.
	select {
	case <-signals:
	case <-time.After(time.Second):
	}
	return os.Interrupt, nil
}

// show takes over the terminal, and shows m until the user quits or a signal arrives. It then restores the terminal.
func show(m *browse.Model, signals <-chan os.Signal) (_ os.Signal, err error) {
	t := &terminal{model: m, signals: signals, continued: make(chan os.Signal, 1)}
	if err := t.awaitForeground(); err != nil || t.signal != nil {
		return t.signal, err
	}
	notifyContinued(t.continued)
	defer signal.Stop(t.continued)

	// tcell's own decoder loops forever on a byte that is not UTF-8, such as a key from a Latin-1 terminal.
	tcell.RegisterEncoding("utf-8", unicode.UTF8)
	tcell.RegisterEncoding("utf8", unicode.UTF8)
	tcell.SetEncodingFallback(tcell.EncodingFallbackASCII)
	// Negotiation would cost a round trip, or a second on a terminal that does not answer.
	screen, err := tcell.NewScreen(tcell.OptNegotiation(false))
	if err == nil {
		err = screen.Init()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the terminal: %w", err)
	}
	t.screen, m.Host = screen, t
	defer func() {
		err = cmp.Or(err, t.restore())
		screen.Fini()
	}()
	for symbol, form := range asciiForms {
		screen.RegisterRuneFallback(symbol, form)
	}
	screen.EnableMouse(tcell.MouseButtonEvents)
	screen.EnablePaste()
	m.Resize(screen.Size())
	t.settle()
	err = t.loop()
	return t.signal, err
}

func (t *terminal) loop() error {
	m := t.model
	var redraw <-chan time.Time // nil while the screen is current
	for draw := true; ; {
		if done, err := m.Done(); done || t.err != nil || t.signal != nil {
			return cmp.Or(err, t.err)
		}
		if draw && len(t.screen.EventQ()) == 0 {
			t.draw()
			draw, redraw = false, nil
			if m.Working() {
				redraw = time.After(settleTime)
			}
		}
		select {
		case event := <-t.screen.EventQ():
			t.handle(event)
			draw = true
		case update := <-m.Updates():
			m.Apply(update)
			if redraw == nil {
				redraw = time.After(frameTime)
			}
		case <-redraw:
			t.settle()
			draw = true
		case t.signal = <-t.signals:
		case <-t.continued: // the shell has used the terminal meanwhile
			t.err = t.Release(func() error { return nil })
			draw = true
		}
	}
}

// settle applies updates until the model has its result, or its work has outlasted settleTime.
func (t *terminal) settle() {
	m := t.model
	for expired := time.After(time.Until(m.BusySince().Add(settleTime))); m.Busy(); {
		select {
		case update := <-m.Updates():
			m.Apply(update)
		case <-expired:
			return
		}
	}
}

func (t *terminal) handle(event tcell.Event) {
	switch e := event.(type) {
	case *tcell.EventResize:
		t.drawn = browse.Frame{}
		t.model.Resize(t.screen.Size())
	case *tcell.EventError:
		t.err = fmt.Errorf("cannot read the terminal: %w", e)
	case *tcell.EventPaste:
		t.pasting = e.Start()
	case *tcell.EventMouse:
		wheel := map[tcell.ButtonMask]string{tcell.WheelUp: "WheelUp", tcell.WheelDown: "WheelDown", tcell.WheelLeft: "Left", tcell.WheelRight: "Right"}
		if key := wheel[e.Buttons()]; key != "" {
			t.press(key)
		} else if e.Buttons() == tcell.Button1 {
			t.model.Click(e.Position())
			t.settle()
		}
	case *tcell.EventKey:
		switch {
		case t.pasting:
			t.model.Paste(e.Str())
		case e.Key() == tcell.KeyCtrlZ:
			t.err = t.Release(t.suspend)
		case e.Key() == tcell.KeyCtrlL:
			t.screen.Sync()
		default:
			for _, key := range keyNames(e) {
				t.press(key)
			}
		}
	}
}

// keyNames returns the keys of an event, as [browse.Model.Press] names them.
func keyNames(e *tcell.EventKey) []string {
	name, ctrl := tcell.KeyNames[e.Key()], e.Modifiers()&tcell.ModCtrl != 0
	switch e.Key() {
	case tcell.KeyRune:
		name = e.Str()
		if ctrl {
			name = "Ctrl-" + strings.ToUpper(name)
		}
	case tcell.KeyLeft, tcell.KeyRight, tcell.KeyBackspace, tcell.KeyDelete:
		if ctrl {
			name = "Ctrl-" + name
		}
	}
	switch alt := e.Modifiers()&(tcell.ModAlt|tcell.ModMeta) != 0; {
	case alt && e.Key() == tcell.KeyEsc:
		return []string{name, name}
	case alt:
		return []string{"Alt-" + name}
	case e.Key() == tcell.KeyRune && !ctrl:
		return strings.Split(name, "") // an input method can send several characters
	}
	return []string{name}
}

func (t *terminal) press(key string) {
	t.model.Press(key)
	t.settle()
}

func (t *terminal) draw() {
	frame, colored := t.model.Frame(), t.screen.Colors() > 0
	if reflect.DeepEqual(frame, t.drawn) { // tcell would still write to the terminal
		return
	}
	t.drawn = frame
	t.screen.Clear()
	for y, line := range frame.Lines {
		x := 0
		for _, span := range line {
			s := span.Style
			style := tcell.StyleDefault.Bold(s.Bold).Dim(s.Dim).Reverse(s.Reverse).Underline(s.Underline)
			if s.Color != browse.DefaultColor && colored {
				style = style.Foreground(color.PaletteColor(int(s.Color)))
			}
			for glyph, width := range cells.Glyphs(span.Text()) { // tcell would give a whole syllable of Hindi one cell.
				t.screen.PutStrStyled(x, y, glyph, style)
				x += width
			}
		}
	}
	t.screen.ShowCursor(frame.CursorX, frame.CursorY)
	t.screen.Show()
}

// Release implements [browse.Host].
func (t *terminal) Release(run func() error) error {
	if err := t.restore(); err != nil {
		return err
	}
	err := run()
	for len(t.signals) > 0 {
		if s := <-t.signals; s != os.Interrupt && s != syscall.SIGQUIT { // keys were meant for the other program
			t.signal = s
		}
	}
	t.err = t.awaitForeground()
	if t.err == nil && t.signal == nil {
		if len(t.continued) > 0 { // a second release would discard keys
			<-t.continued
		}
		t.err = t.screen.Resume()
		t.drawn = browse.Frame{}
		t.model.Resize(t.screen.Size())
	}
	return cmp.Or(err, t.err)
}

// restore gives the terminal its former state. It discards the pending input first and meanwhile,
// because tcell deadlocks if it stops while one of its queues is full.
func (t *terminal) restore() error {
	t.pasting = false
	quiet := time.NewTimer(inputLag)
	idle, done := quiet.C, make(chan error)
	for {
		select {
		case <-t.screen.EventQ():
			quiet.Reset(settleTime)
		case <-idle:
			idle = nil
			go func() { done <- t.screen.Suspend() }()
		case err := <-done:
			return err
		}
	}
}

// awaitForeground waits until the job has the terminal, or a signal ends the viewer. In the
// background, tcell would save the settings of the shell's prompt, and then stop where it cannot
// handle a signal. This polls, because fg sends no signal to a running job.
func (t *terminal) awaitForeground() error {
	for t.signal == nil {
		background, err := inBackground()
		if err != nil {
			return fmt.Errorf("cannot use the terminal: %w", err)
		}
		if !background {
			break
		}
		select {
		case t.signal = <-t.signals:
		case <-time.After(settleTime):
		}
	}
	return nil
}

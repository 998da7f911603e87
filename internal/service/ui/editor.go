package ui

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// vsCode names the programs that have the options of VS Code.
const vsCode = "code code-insiders codium cursor"

// editors lists the arguments that open FILE at LINE, read-only where the editor
// has an option for it.
var editors = []struct {
	names string
	args  []string
}{
	// -n keeps swap files out of the log's directory. Modelines are off because
	// they would let the text of a record set options.
	{"vim nvim gvim mvim vimx", []string{"-R", "-n", "--cmd", "set nomodeline", "+LINE", "FILE"}},
	{"vi view nvi", []string{"-R", "+LINE", "FILE"}},
	{"nano pico", []string{"-v", "+LINE", "FILE"}},
	{"emacs", []string{"+LINE", "FILE", "--eval", "(read-only-mode 1)"}},
	{"micro", []string{"-readonly", "true", "FILE", "+LINE"}},
	{"kak", []string{"-ro", "FILE", "+LINE"}},
	{"less more most emacsclient gedit joe mcedit", []string{"+LINE", "FILE"}},
	{vsCode, []string{"--goto", "FILE:LINE"}},
	{"hx helix subl zed", []string{"FILE:LINE"}},
	{"idea goland kate mate", []string{"--line", "LINE", "FILE"}},
	{"notepad++", []string{"-ro", "-nLINE", "FILE"}},
}

// farBytes is the position from which less is sent to a byte. It counts only about 70 MB of lines in a second.
const farBytes = 4 << 20

// knownEditor returns the name and the arguments of the editor in a command line, or nil
// arguments for an unknown editor. The first known word decides, so that "env A=b vim" and
// quoted paths with spaces work.
func knownEditor(command string) (name string, args []string) {
	var programs []string
	for word := range strings.FieldsSeq(command) {
		word = strings.Trim(word, `"'`)
		// On many systems "editor" and "vi" are links to the real program.
		if path, err := exec.LookPath(word); err == nil {
			if target, err := filepath.EvalSymlinks(path); err == nil {
				programs = append(programs, target)
			}
		}
		programs = append(programs, word)
	}
	for _, program := range programs {
		name, _, _ := strings.Cut(strings.ToLower(filepath.Base(program)), ".") // vim.basic, code.cmd
		for _, editor := range editors {
			if slices.Contains(strings.Fields(editor.names), name) {
				return name, editor.args
			}
		}
	}
	return "", nil
}

// editorArgs returns the arguments to append to an editor's command line.
func (c *Console) editorArgs(command string, at Place) (args []string, err error) {
	file := at.File
	if strings.HasPrefix(file, "-") || strings.HasPrefix(file, "+") {
		file = "./" + file // not an option or an editor command
	}
	name, pattern := knownEditor(command)
	if name == "less" && at.Position >= farBytes {
		return []string{"-n", fmt.Sprintf("+%dP", at.Position), file}, nil // -n stops it from counting lines
	}
	line, err := at.line()
	if err != nil {
		return nil, err
	}
	if pattern == nil {
		c.Report("the options of editor %q are not known; go to line %d, and do not save the file", command, line)
		return []string{file}, nil
	}
	// The command of VS Code returns at once, and the copy would be removed before the window has read it.
	if (at.TempDir != "" || at.Spooled) && slices.Contains(strings.Fields(vsCode), name) && !slices.Contains(strings.Fields(command), "--wait") {
		args = append(args, "--wait")
	}
	fill := strings.NewReplacer("FILE", file, "LINE", Int(line))
	for _, arg := range pattern {
		args = append(args, fill.Replace(arg))
	}
	return args, nil
}

// Edit shows a line of a file in the user's editor and waits for it to exit.
func (c *Console) Edit(stdin io.Reader, at Place) error {
	command := cmp.Or(strings.TrimSpace(os.Getenv("VISUAL")), strings.TrimSpace(os.Getenv("EDITOR")), defaultPager)
	args, err := c.editorArgs(command, at)
	if err != nil {
		return err
	}

	// As in git, the command is a program or a shell command.
	editor := shellCommand(command, args)
	if _, err := exec.LookPath(command); err == nil {
		editor = exec.Command(command, args...)
	}
	editor.Stdin, editor.Stdout, editor.Stderr = stdin, c.Out.Raw, c.Stderr

	// Keyboard signals belong to the editor. They are caught, here and in the
	// shell, because the editor would inherit ignored signals.
	keys := make(chan os.Signal, 1)
	signal.Notify(keys, os.Interrupt, syscall.SIGQUIT)
	defer signal.Stop(keys)
	// A hangup or SIGTERM may reach only jlq, and must end the editor too.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGHUP, syscall.SIGTERM)
	defer stop()
	err = editor.Start()
	if err == nil {
		defer context.AfterFunc(ctx, func() { _ = editor.Process.Signal(syscall.SIGTERM) })() // it may have exited
		err = editor.Wait()
	}
	if err != nil {
		return fmt.Errorf("editor %q: %w", command, err)
	}
	return nil
}

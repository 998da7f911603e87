package main

import "fmt"

func (a *app) openEditor(file string, line uint64) error {
	if err := a.ui.Edit(a.stdin, file, line); err != nil {
		return &usageError{fmt.Errorf("view: %w", err), "set VISUAL or EDITOR to your editor, or use --print to get the file and line"}
	}
	return nil
}

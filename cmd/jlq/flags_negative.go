package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// guard is prefixed to an argument such as -1 so that it is not parsed as a flag.
// A real argument cannot contain it.
const guard = "\x00"

// guardNegatives guards negative offsets, so that "get LOG -1" needs no "--". No flag
// is a digit. It also expands the shorthands "head -5", "tail -5" and "grep -5".
func guardNegatives(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil {
		return args
	}
	out := append([]string{}, args...) // given nil, cobra would use os.Args
	for i, arg := range args {
		if arg == "--" {
			break
		}
		if !negative(arg) || i == 0 || takesValue(cmd, args[i-1]) {
			continue
		}
		switch out[i] = guard + arg; cmd.Name() {
		case "head", "tail":
			out[i] = "-n" + arg[1:]
		case "grep":
			out[i] = "-C" + arg[1:]
		}
	}
	return out
}

// unguard removes the guards in place.
func unguard(args []string) {
	for i := range args {
		args[i] = strings.TrimPrefix(args[i], guard)
	}
}

func negative(arg string) bool {
	return len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9'
}

// takesValue reports whether arg is a flag whose value is the next argument.
func takesValue(cmd *cobra.Command, arg string) bool {
	if strings.Contains(arg, "=") {
		return false
	}
	var flag *pflag.Flag
	switch name, long := strings.CutPrefix(arg, "--"); {
	case long:
		flag = cmd.Flags().Lookup(name)
	case len(arg) > 1 && arg[0] == '-' && !negative(arg):
		// In a group such as -rn only the last one can take the next argument.
		flag = cmd.Flags().ShorthandLookup(arg[len(arg)-1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}

package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// guard is prefixed to an argument such as -1 so that it is not parsed as a flag.
// A real argument cannot contain it.
const guard = "\x00"

// rewriteArgs translates the forms that pflag cannot parse:
//
//   - A negative offset is guarded, so that "get LOG -1" needs no "--". No flag is a digit.
//   - "head -5", "tail -5", "tail -5f" and "grep -5" get the flag that they imply.
//   - "tail --follow=name" means -f, which follows a file by its name anyway.
//   - --color and --colour mean --color=auto, as in grep, unless a valid value follows.
func rewriteArgs(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil {
		return args
	}
	out := append([]string{}, args...) // given nil, cobra would use os.Args
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		arg := args[i]
		switch name, _, hasValue := strings.Cut(arg, "="); {
		case (name == "--color" || name == "--colour") && takes(cmd, "color"):
			out[i] = "--color" + arg[len(name):]
			values := cmd.Flags().Lookup("color").Value.(*choice).values
			if !hasValue && (i+1 == len(args) || !slices.Contains(values, args[i+1])) {
				out[i] += "=auto"
			}
		case arg == "--follow=name" && cmd.Name() == "tail":
			out[i] = "--follow"
		case i > 0 && len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9': // a negative number
			switch cmd.Name() {
			case "head", "tail":
				out[i] = "-n" + arg[1:]
				if number, follow := strings.CutSuffix(arg[1:], "f"); follow {
					out[i] = "-fn" + number
				}
			case "grep":
				out[i] = "-C" + arg[1:]
			default:
				out[i] = guard + arg
			}
		case takesValue(cmd, arg):
			i++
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

// takesValue reports whether arg is a flag whose value is the next argument.
func takesValue(cmd *cobra.Command, arg string) bool {
	needsValue := func(f *pflag.Flag) bool { return f != nil && f.NoOptDefVal == "" }
	if name, long := strings.CutPrefix(arg, "--"); long {
		return needsValue(cmd.Flags().Lookup(name))
	}
	// In a group such as -rn5, the first flag that needs a value takes the rest.
	for i := 1; i < len(arg) && arg[0] == '-' && arg[i] != '='; i++ {
		if needsValue(cmd.Flags().ShorthandLookup(arg[i : i+1])) {
			return i == len(arg)-1
		}
	}
	return false
}

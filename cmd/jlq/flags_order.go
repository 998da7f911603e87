package main

import (
	"slices"

	"github.com/spf13/pflag"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

// remarkOnOrder says how to sort a single log that was given --order time, which only merges. That is no error, because a
// shell's wildcard such as app.log* can match one file.
func (l commandLine) remarkOnOrder() {
	prints := slices.Contains([]string{"cat", "filter", "head", "tail", "sample", "grep"}, l.cmd.Name())
	if !prints && l.value("latest") == "" || l.value("order") != "time" || !l.onCommandLine(l.cmd, "order") {
		return
	}
	logs, _ := l.splitOperands()
	if len(logs) == 0 && l.value("latest") != "" {
		logs = []string{stdinArg}
	}
	if len(logs) != 1 || logs[0] != stdinArg && !exists(logs[0]) || l.mayBeTopic(logs[0]) {
		return
	}
	advice := textIf(l.canAdd("sort", "time()"), "; to sort the records, use --sort 'time()'")
	if l.value("latest") != "" {
		advice = "; to keep the records with the latest times, sort first: " + l.sortedPipeline(logs[0])
	}
	l.warn(notice.FlagIgnored, l.logName(logs[0]), "--order has no effect on one file or partition, because it only merges logs%s", advice)
}

// mayBeTopic reports whether path can stand for several partitions or files.
func (l commandLine) mayBeTopic(path string) bool {
	return !store.Resolve(nil, path).Can(store.Segments) || l.given("recursive") != "" || topic.IsTopic(path, nil)
}

// sortedPipeline returns this command behind one that sorts log by time. Adding --sort would not do, because it runs
// after --latest has chosen its records.
func (l commandLine) sortedPipeline(log string) string {
	first, second := "jlq cat --sort 'time()'", l.cmd.CommandPath()
	given := pflag.NewFlagSet(l.cmd.Name(), pflag.ContinueOnError)
	l.cmd.Flags().Visit(given.AddFlag)
	_ = given.ParseAll(l.args, func(f *pflag.Flag, value string) error { // These arguments have been parsed before.
		flag := " --" + f.Name + " " + human.ShellQuote(value)
		if f.NoOptDefVal != "" {
			flag = " --" + f.Name + textIf(value != f.NoOptDefVal, "="+human.ShellQuote(value))
		}
		switch f.Name {
		case "order":
		case "offset", "input":
			first += flag
		case "time-field", "time-layout", "max-record", "on-bad", "on-mismatch":
			first += flag
			second += flag
		default:
			second += flag
		}
		return nil
	})
	for _, operand := range l.operands {
		second += textIf(operand != log, " "+human.ShellQuote(operand))
	}
	return first + textIf(log != stdinArg, " "+human.ShellPath(log)) + " | " + second
}

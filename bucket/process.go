package bucket

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os/exec"
	"regexp"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"example.com/jlq/internal/base/human"
)

// processKey is the key of a profile that names a program that prints credentials.
const processKey = "credential_process"

// runProcess returns the credentials that a command prints. minio-go's version has no timeout, and
// supports no quotes. No error repeats the arguments or the output, which may hold secrets.
func runProcess(ctx context.Context, command string) (credentials.Value, error) {
	var args []string
	for _, word := range regexp.MustCompile(`"([^"]*)"|'([^']*)'|(\S+)`).FindAllStringSubmatch(command, -1) {
		args = append(args, word[1]+word[2]+word[3])
	}
	return printedKeys(ctx, args, "the profile's "+processKey, "run it to see why")
}

// exportLogin returns the credentials of a profile from 'aws login'. The AWS CLI stores that session and renews it.
func exportLogin(ctx context.Context, profile string) (credentials.Value, error) {
	args := []string{"aws", "configure", "export-credentials", "--profile", profile}
	advice := "check that version 2 of the AWS CLI is in PATH, and sign in again with 'aws login --profile " + human.ShellQuote(profile) + "'"
	return printedKeys(ctx, args, "'aws configure export-credentials'", advice)
}

// printedKeys runs a program and parses the credentials that it prints. Errors call it name, and give advice if it fails.
func printedKeys(ctx context.Context, args []string, name, advice string) (credentials.Value, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // an agent that it starts can keep its output open
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return credentials.Value{}, failf(fs.ErrPermission, "%s failed: %v; %s", name, cmp.Or(context.Cause(ctx), err), advice)
	}
	var printed struct {
		Version int
		credentials.Value
	}
	if json.Unmarshal(out, &printed) != nil || printed.Version != 1 || checkKeys(printed.Value, name) != nil {
		return credentials.Value{}, failf(fs.ErrPermission, "invalid output of %s: want JSON with Version 1, AccessKeyId and SecretAccessKey", name)
	}
	return printed.Value, nil
}

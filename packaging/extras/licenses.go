package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// releaseTarget matches an entry of the targets in .goreleaser.yaml.
	releaseTarget = regexp.MustCompile(`(?m)^ +- ([a-z]+)_([a-z0-9]+)\r?$`)
	// licenseName and noticeName match the files that are copied. Only the first counts as a license.
	licenseName = regexp.MustCompile(`(?i)^((un)?licen[sc]e|copying)([-_]\w+)*(\.txt|\.md)?$`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents)(\.txt|\.md)?$`)
)

// linkedPackage is the part of the output of "go list -json" that locates licenses.
type linkedPackage struct {
	Dir        string
	EmbedFiles []string
	Module     module
}

type module struct {
	Path, Version, Dir string
	Main               bool
}

// linkedPackages lists the packages that jlq links on any platform of a release.
func linkedPackages() (all []linkedPackage, err error) {
	config, err := os.ReadFile(".goreleaser.yaml")
	if err != nil {
		return nil, err
	}
	targets := releaseTarget.FindAllStringSubmatch(string(config), -1)
	if targets == nil {
		return nil, errors.New(".goreleaser.yaml lists no targets")
	}
	goroot, err := output(nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	std := module{Path: "Go", Version: "runtime and standard library", Dir: strings.TrimSpace(string(goroot))}
	for _, target := range targets {
		env := []string{"CGO_ENABLED=0", "GOOS=" + target[1], "GOARCH=" + target[2]}
		list, err := output(env, "go", "list", "-deps", "-json=Dir,EmbedFiles,Module", "./cmd/jlq")
		if err != nil {
			return nil, err
		}
		for d := json.NewDecoder(bytes.NewReader(list)); d.More(); {
			var p linkedPackage
			if err := d.Decode(&p); err != nil {
				return nil, fmt.Errorf("go list: %w", err)
			}
			p.Module = cmp.Or(p.Module, std) // the standard library has no module
			all = append(all, p)
		}
	}
	return all, nil
}

// licenses returns the licenses and notices of the third-party code in packages.
// It fails if the root directory of a module, or of Go itself, has no license.
func licenses(packages []linkedPackage) ([]byte, error) {
	// A module can contain code under other licenses. Their files are beside that
	// code or above it, or in a directory "licenses".
	dirs := map[module][]string{}
	for _, p := range packages {
		m := p.Module
		dirs[m] = append(dirs[m], m.Dir, filepath.Join(m.Dir, "licenses"))
		for _, file := range append(p.EmbedFiles, "package.go") {
			for dir := filepath.Dir(filepath.Join(p.Dir, file)); len(dir) > len(m.Dir); dir = filepath.Dir(dir) {
				dirs[m] = append(dirs[m], dir)
			}
		}
	}

	text := []byte("jlq contains the following software. Not every part is linked on every platform.\n")
	rule := strings.Repeat("=", 80)
	for _, m := range slices.SortedFunc(maps.Keys(dirs), func(a, b module) int { return strings.Compare(a.Path, b.Path) }) {
		licensed := false
		slices.Sort(dirs[m])
		for _, dir := range slices.Compact(dirs[m]) {
			entries, err := os.ReadDir(dir)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return nil, err
			}
			for _, entry := range entries {
				isLicense := licenseName.MatchString(entry.Name())
				if entry.IsDir() || !isLicense && !noticeName.MatchString(entry.Name()) {
					continue
				}
				licensed = licensed || isLicense && dir == m.Dir
				if m.Main && dir == m.Dir {
					continue // jlq's own license ships as a separate file
				}
				path := filepath.Join(dir, entry.Name())
				content, err := os.ReadFile(path)
				if err != nil {
					return nil, err
				}
				title, name := strings.TrimSpace(m.Path+" "+m.Version), filepath.ToSlash(path[len(m.Dir)+1:])
				text = fmt.Appendf(text, "\n%s\n%s: %s\n%[1]s\n\n%[4]s\n", rule, title, name, bytes.TrimRight(content, "\r\n"))
			}
		}
		if !licensed {
			return nil, fmt.Errorf("%s has no license file in %s, so it cannot be released", m.Path, m.Dir)
		}
	}
	return text, nil
}

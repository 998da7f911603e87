package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"example.com/jlq/internal/record/charset"
)

// profile holds the settings of one profile in the AWS files. A key that is indented beneath
// another has a name such as s3.endpoint_url.
type profile map[string]string

// keys returns the credentials that the profile holds, if any.
func (p profile) keys() (credentials.Value, error) {
	keys := credentials.Value{AccessKeyID: p["aws_access_key_id"], SecretAccessKey: p["aws_secret_access_key"], SessionToken: p["aws_session_token"]}
	switch {
	case p["role_arn"]+p["sso_session"]+p["sso_start_url"] != "": // to ignore these would act under another identity than the AWS CLI does
		return keys, errors.New("the profile uses role_arn or single sign-on, which jlq does not support; " +
			"select a new profile that has 'credential_process = aws configure export-credentials --profile NAME', with the name of this one")
	case keys.AccessKeyID+keys.SecretAccessKey == "":
		return keys, nil
	}
	return keys, checkKeys(keys, "the profile")
}

// profileFiles locates a profile. The path of a file is empty if it needs an unknown home directory.
type profileFiles struct{ name, config, credentials string }

// locateProfile returns the profile that the variables select.
func locateProfile(getenv func(string) string) profileFiles {
	home := getenv("HOME")
	if runtime.GOOS == "windows" {
		home = cmp.Or(getenv("USERPROFILE"), home)
	}
	expand := func(path string) string {
		switch rest, ok := strings.CutPrefix(path, "~/"); {
		case !ok:
			return path
		case home == "":
			return ""
		default:
			return filepath.Join(home, rest)
		}
	}
	return profileFiles{
		name:        cmp.Or(getenv("AWS_PROFILE"), getenv("AWS_DEFAULT_PROFILE"), "default"),
		config:      expand(cmp.Or(getenv("AWS_CONFIG_FILE"), "~/.aws/config")),
		credentials: expand(cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials")),
	}
}

// read returns the profile. Only the default profile may be missing.
func (f profileFiles) read() (profile, error) {
	conf, err := readSections(f.config, "AWS_CONFIG_FILE")
	if err != nil {
		return nil, err
	}
	keys, err := readSections(f.credentials, "AWS_SHARED_CREDENTIALS_FILE")
	if err != nil {
		return nil, err
	}
	name := f.name
	p := profile{}
	if name == "default" {
		maps.Copy(p, conf[name])
	} else if conf["profile "+name] == nil && keys[name] == nil {
		return nil, fmt.Errorf("AWS_PROFILE: neither the AWS config file nor the credentials file has the profile %q", name)
	}
	maps.Copy(p, conf["profile "+name])
	if keys[name]["aws_access_key_id"] != "" { // the parts of credentials come from one file
		delete(p, "aws_secret_access_key")
		delete(p, "aws_session_token")
	}
	maps.Copy(p, keys[name])

	services := conf["services "+p["services"]]
	if services == nil && p["services"] != "" { // requests would go to Amazon instead
		return nil, fmt.Errorf("the AWS config file has no section [services %s], which the profile %q names", p["services"], name)
	}
	p["s3.endpoint_url"] = services["s3.endpoint_url"]
	return p, nil
}

// readSections reads an AWS file, whose path the variable can change. A missing file has no sections.
func readSections(path, variable string) (map[string]profile, error) {
	data, err := charset.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%v; set %s to use another file", err, variable)
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, IgnoreInlineComment: true, InsensitiveKeys: true, PreserveSurroundedQuote: true}, data)
	if err != nil { // it quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s: invalid syntax: want lines of the form [SECTION] or KEY = VALUE", path)
	}
	sections := map[string]profile{}
	for _, section := range file.Sections() {
		p := profile{}
		for _, key := range section.Keys() {
			p[key.Name()] = unquote(key.Value())
			if key.Name() == processKey { // its quotes keep a path with spaces together
				p[processKey] = strings.TrimSpace(key.Value())
			}
			for _, line := range key.NestedValues() {
				name, value, _ := strings.Cut(line, "=")
				p[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
			}
		}
		sections[strings.Join(strings.Fields(section.Name()), " ")] = p
	}
	return sections, nil
}

// unquote removes a pair of quotes that surrounds a value.
func unquote(value string) string {
	if strings.IndexAny(value, `"'`) == 0 && len(value) > 1 && strings.IndexByte(value[1:], value[0]) == len(value)-2 {
		return value[1 : len(value)-1]
	}
	return value
}

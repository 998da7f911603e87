package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"gopkg.in/ini.v1"
)

// profile holds the settings of one profile in the AWS files. A key that is indented beneath
// another has a name such as s3.endpoint_url.
type profile map[string]string

// readProfile returns the selected profile. Only the default profile may be missing.
func readProfile(getenv func(string) string) (profile, error) {
	conf, err := readSections(getenv, "AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	keys, err := readSections(getenv, "AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, err
	}
	name := cmp.Or(getenv("AWS_PROFILE"), getenv("AWS_DEFAULT_PROFILE"), "default")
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

// readSections reads the file that a variable names, or else ~/.aws/base. A missing file has no sections.
func readSections(getenv func(string) string, variable, base string) (map[string]profile, error) {
	path := cmp.Or(getenv(variable), "~/.aws/"+base)
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		home := getenv("HOME")
		if runtime.GOOS == "windows" {
			home = cmp.Or(getenv("USERPROFILE"), home)
		}
		if home == "" {
			return nil, nil
		}
		path = filepath.Join(home, rest)
	}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%v; set %s to use another file", err, variable)
	}
	file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, IgnoreInlineComment: true, InsensitiveKeys: true}, data)
	if err != nil { // it quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s: invalid syntax: want lines of the form [SECTION] or KEY = VALUE", path)
	}
	sections := map[string]profile{}
	for _, section := range file.Sections() {
		p := profile{}
		for _, key := range section.Keys() {
			p[key.Name()] = key.Value()
			for _, line := range key.NestedValues() {
				name, value, _ := strings.Cut(line, "=")
				p[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
			}
		}
		sections[strings.Join(strings.Fields(section.Name()), " ")] = p
	}
	return sections, nil
}

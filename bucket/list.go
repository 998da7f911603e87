package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/archive"
)

func (c *client) List(ctx context.Context, dir string, each func(name string) error) error {
	return c.listPrefix(ctx, strings.TrimPrefix(dir+"/", "/"), func(name string) error {
		if name == "" { // consoles create such an object for a folder
			return nil
		}
		return each(name)
	})
}

// listPrefix passes to each what follows prefix in the keys, up to and including the next slash.
func (c *client) listPrefix(ctx context.Context, prefix string, each func(rest string) error) error {
	type listing struct {
		XMLName               xml.Name `xml:"ListBucketResult"` // makes any other XML reply an error, not an empty page
		Keys                  []string `xml:"Contents>Key"`
		Prefixes              []string `xml:"CommonPrefixes>Prefix"`
		EncodingType          keyEncoding
		IsTruncated           bool
		NextContinuationToken string
	}
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {"/"}, "encoding-type": {urlEncoding}, "max-keys": {strconv.Itoa(c.pageSize)}}
	for {
		page, err := getXML[listing](ctx, c, query)
		if err != nil {
			return err
		}
		for _, listed := range slices.Concat(page.Keys, page.Prefixes) {
			key, err := page.EncodingType.decode(listed)
			name, ok := strings.CutPrefix(key, prefix)
			if err != nil || !ok {
				return c.notS3()
			}
			if err := each(name); err != nil {
				return err
			}
		}
		if !page.IsTruncated {
			return nil
		}
		if !advance(query, "continuation-token", page.NextContinuationToken) {
			return c.notS3()
		}
	}
}

func (c *client) Versions(ctx context.Context, key string) (ids []string, _ error) {
	type listing struct {
		Version []struct { // excludes delete markers, which have another element name
			Key, VersionId string
			IsLatest       bool
		}
		EncodingType                       keyEncoding
		IsTruncated                        bool
		NextKeyMarker, NextVersionIdMarker string
	}
	unversioned := false // a bucket without versions lists the object itself
	query := url.Values{"versions": {""}, "prefix": {key}, "encoding-type": {urlEncoding}, "max-keys": {strconv.Itoa(c.pageSize)}}
	for {
		page, err := getXML[listing](ctx, c, query)
		if status, code := refusal(err); code == "AccessDenied" || status == http.StatusNotImplemented {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for _, v := range page.Version {
			listed, err := page.EncodingType.decode(v.Key)
			if err != nil {
				return nil, c.notS3()
			}
			if listed == key && v.VersionId != "" {
				ids = append(ids, v.VersionId)
				unversioned = v.VersionId == "null" && v.IsLatest && len(ids) == 1
			}
		}
		if unversioned && !page.IsTruncated {
			return nil, nil
		}
		if !page.IsTruncated || len(ids) >= archive.MaxVersions {
			return ids[:min(len(ids), archive.MaxVersions)], nil
		}
		marker, err := page.EncodingType.decode(page.NextKeyMarker)
		if err != nil {
			return nil, c.notS3()
		}
		nextKey := advance(query, "key-marker", marker)
		nextVersion := advance(query, "version-id-marker", page.NextVersionIdMarker)
		if !nextKey && !nextVersion {
			return nil, c.notS3()
		}
	}
}

// keyEncoding is the encoding that a listing says its keys have.
type keyEncoding string

// urlEncoding is requested for every listing, because a key can have control characters, and XML cannot.
const urlEncoding = "url"

// decode returns the key that a listing means. A store may ignore the request for an encoding, and then
// a percent or plus sign stands for itself.
func (e keyEncoding) decode(listed string) (string, error) {
	if e != urlEncoding {
		return listed, nil
	}
	return url.QueryUnescape(listed)
}

// advance sets the position of the next page, and reports whether it is a new one.
func advance(query url.Values, name, position string) bool {
	old := query.Get(name)
	query.Set(name, position)
	return position != "" && position != old
}

// getXML decodes the reply to a query about the bucket. It retries after broken XML, because Amazon S3
// sends the status 200 before it has the whole document.
func getXML[T any](ctx context.Context, c *client, query url.Values) (T, error) {
	var result T
	err := c.do(ctx, request{method: http.MethodGet, query: query, read: func(resp *http.Response) error {
		data, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		var reply T // a broken document must leave no keys in the result
		err = xml.Unmarshal(data, &reply)
		_, malformed := errors.AsType[*xml.SyntaxError](err)
		data = bytes.TrimSpace(data)
		switch {
		case err == nil:
			result = reply
			return nil
		case len(data) == 0, data[0] == '<' && (malformed || err == io.EOF):
			return fmt.Errorf("the reply is incomplete or invalid XML: %w", err)
		}
		return c.notS3()
	}})
	return result, err
}

package bucket

import (
	"context"
	"encoding/xml"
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
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {"/"}, "max-keys": {strconv.Itoa(c.pageSize)}}
	for {
		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"` // makes any other XML reply an error, not an empty page
			Keys                  []string `xml:"Contents>Key"`
			Prefixes              []string `xml:"CommonPrefixes>Prefix"`
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := c.getXML(ctx, query, &page); err != nil {
			return err
		}
		for _, key := range slices.Concat(page.Keys, page.Prefixes) {
			name, ok := strings.CutPrefix(key, prefix)
			if !ok {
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
	unversioned := false // a bucket without versions lists the object itself
	query := url.Values{"versions": {""}, "prefix": {key}, "max-keys": {strconv.Itoa(c.pageSize)}}
	for {
		var page struct {
			Version []struct { // excludes delete markers, which have another element name
				Key, VersionId string
				IsLatest       bool
			}
			IsTruncated                        bool
			NextKeyMarker, NextVersionIdMarker string
		}
		err := c.getXML(ctx, query, &page)
		if status, code := refusal(err); code == "AccessDenied" || status == http.StatusNotImplemented {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		for _, v := range page.Version {
			if v.Key == key && v.VersionId != "" {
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
		nextKey := advance(query, "key-marker", page.NextKeyMarker)
		nextVersion := advance(query, "version-id-marker", page.NextVersionIdMarker)
		if !nextKey && !nextVersion {
			return nil, c.notS3()
		}
	}
}

// advance sets the position of the next page, and reports whether it is a new one.
func advance(query url.Values, name, position string) bool {
	old := query.Get(name)
	query.Set(name, position)
	return position != "" && position != old
}

// getXML decodes the reply to a query about the bucket.
func (c *client) getXML(ctx context.Context, query url.Values, into any) error {
	return c.do(ctx, request{method: http.MethodGet, query: query, read: func(resp *http.Response) error {
		if xml.NewDecoder(resp.Body).Decode(into) != nil {
			return c.notS3()
		}
		return nil
	}})
}

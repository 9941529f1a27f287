package objstore

import (
	"cmp"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// page is a response to ListObjectsV2 or ListObjectVersions.
type page struct {
	XMLName      xml.Name
	EncodingType string
	IsTruncated  bool

	Contents              []Object
	NextContinuationToken string

	Others              []version `xml:",any"` // has the versions and delete markers, in their common order
	NextKeyMarker       string
	NextVersionIDMarker string `xml:"NextVersionIdMarker"`
}

func (s s3) List(ctx context.Context, folder, after string) (objects []Object, _ error) {
	query := url.Values{"list-type": {"2"}}
	if after != "" {
		query.Set("start-after", s.prefix+after)
	}
	err := s.eachPage(ctx, folder, query, func(p *page) {
		objects = append(objects, p.Contents...)
		if p.NextContinuationToken != "" {
			query.Del("start-after") // some servers refuse the pair
			query.Set("continuation-token", p.NextContinuationToken)
		}
	})
	if err != nil {
		return nil, s.explain("list", folder, err)
	}
	return sortedAfter(objects, after), nil
}

func sortedAfter(objects []Object, after string) []Object {
	objects = slices.DeleteFunc(objects, func(o Object) bool { return o.Key <= after })
	slices.SortFunc(objects, func(a, b Object) int { return cmp.Compare(a.Key, b.Key) })
	return objects
}

// eachPage passes the pages of a list to visit, which changes query to ask for the next.
func (s s3) eachPage(ctx context.Context, folder string, query url.Values, visit func(*page)) error {
	for {
		var p page
		if err := s.call(ctx, s.listRequest(folder+"/", query), s.receivePage(&p)); err != nil {
			return err
		}
		asked := query.Encode()
		visit(&p)
		switch {
		case !p.IsTruncated:
			return nil
		case query.Encode() == asked:
			return setupErrorf("the server does not say how its list continues")
		}
	}
}

func (s s3) listRequest(prefix string, query url.Values) request {
	query.Set("prefix", s.prefix+prefix)
	query.Set("encoding-type", "url")
	return request{method: http.MethodGet, query: query}
}

// receivePage returns a function that reads a page, with keys as the Store has them.
func (s s3) receivePage(p *page) func(*http.Response) error {
	return func(r *http.Response) error {
		*p = page{}
		if err := decodeXML(r, p); err != nil {
			return err
		}
		if !strings.HasPrefix(p.XMLName.Local, "List") || p.XMLName.Local == "ListAllMyBucketsResult" {
			return foreignResponse(r.StatusCode)
		}
		for i, o := range p.Contents {
			p.Contents[i].Key = strings.TrimPrefix(p.unescape(o.Key), s.prefix)
		}
		for i, v := range p.Others {
			p.Others[i].Key = strings.TrimPrefix(p.unescape(v.Key), s.prefix)
		}
		return nil
	}
}

func (p *page) unescape(key string) string {
	if plain, err := url.QueryUnescape(key); err == nil && p.EncodingType == "url" {
		return plain
	}
	return key
}

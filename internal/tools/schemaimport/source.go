package schemaimport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/wait"
	"klamm/internal/tools/ops"
)

// SourceRequests is the number of requests that an import sends to its source at once.
const SourceRequests = 16

// schemaSource reads another registry. It only sends GET, and only relies on routes that all registries have.
type schemaSource struct {
	*ops.Registry
	Options

	mu sync.Mutex // guards sourceContent during a read, and the calls of Progress
	sourceContent
}

// get reads a path with a query. Registries limit the rate of a client, so it waits for one that is busy.
func (s *schemaSource) get(ctx context.Context, uri string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	path, query, _ := strings.Cut(uri, "?")
	values, _ := url.ParseQuery(query) // the callers write it
	ctx = sr.WithParams(ctx, sr.RawParams(values))
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		err := s.API().Do(ctx, http.MethodGet, path, nil, into)
		isBusy := hasStatus(err, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
			http.StatusGatewayTimeout)
		if !isBusy || !wait.Sleep(ctx, pause) {
			return s.notGot(path, err)
		}
	}
}

// notGot returns the error of a request.
func (s *schemaSource) notGot(path string, err error) error {
	if err == nil {
		return nil
	}
	reason, next, kind := err.Error(), "Check the URL, and repeat the command.", ops.Failed
	if failed, ok := errors.AsType[*url.Error](err); ok {
		reason = failed.Err.Error()
	}
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok { // a proxy may respond with a whole page
		reason = fmt.Sprintf("status %d, %.200s", refusal.StatusCode, strings.Join(strings.Fields(reason), " "))
	}
	switch _, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err); {
	case isUntrusted:
		next = "Name its CA with KAFKA_OPTS=-Djavax.net.ssl.trustStore=FILE, or with ssl.truststore.* in --command-config."
	case hasStatus(err, http.StatusUnauthorized, http.StatusForbidden):
		kind, next = ops.Denied, "Give a login that may read everything, as KLAMM_SOURCE_LOGIN=USER:PASSWORD."
	case ops.IsTimeout(err):
		kind, next = ops.TimedOut, "Try again, or use a longer --timeout."
	}
	return &ops.Error{Kind: kind, Cause: err, Next: next,
		Text: fmt.Sprintf("could not read %s of %s: %s", path, s.Registry, strings.TrimSuffix(reason, "."))}
}

// hasStatus reports whether an error is a response with one of some statuses.
func hasStatus(err error, statuses ...int) bool {
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains(statuses, refusal.StatusCode)
}

// lacksRoute reports whether an error is one of the ways in which registries say that they do not have a feature.
func lacksRoute(err error) bool {
	return hasStatus(err, http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusUnprocessableEntity, http.StatusNotImplemented)
}

// getList reads all pages of a list. Confluent's registry cuts a list at a length of its own choice, without a sign,
// and other registries ignore the offset. uri has a query.
func getList[T any](ctx context.Context, s *schemaSource, uri string) (all []T, _ error) {
	for {
		var page []T
		if err := s.get(ctx, uri+"&offset="+strconv.Itoa(len(all)), &page); err != nil {
			return nil, err
		}
		isRepeated := len(page) > 0 && slices.ContainsFunc(all, func(x T) bool { return reflect.DeepEqual(x, page[0]) })
		if len(page) == 0 || isRepeated {
			return all, nil
		}
		all = append(all, page...)
	}
}

// subjectInPath returns a subject as a part of a path. Clients and proxies would resolve dots like a directory.
func subjectInPath(subject string) string {
	if strings.Trim(subject, ".") == "" {
		return strings.Repeat("%2E", len(subject))
	}
	return url.PathEscape(subject)
}

// readEach calls read for some items at once, and reports the progress in a step.
func readEach[T any](ctx context.Context, s *schemaSource, step string, items []T,
	read func(context.Context, T) error) error {
	group, within := errgroup.WithContext(ctx)
	group.SetLimit(SourceRequests)
	done := 0
	for _, item := range items {
		if within.Err() != nil {
			break
		}
		group.Go(func() error {
			err := read(within, item)
			s.locked(func() { done++; s.Progress(step, done, len(items)) })
			return err
		})
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

func (s *schemaSource) locked(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

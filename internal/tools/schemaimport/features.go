package schemaimport

import (
	"context"
	"errors"
	"net/http"
)

// getFeature is getList for a route that the registry may lack.
func getFeature[T any](ctx context.Context, s *schemaSource, subject, what, uri string) ([]T, error) {
	list, err := getList[T](ctx, s, uri)
	if lacksRoute(err) {
		return nil, nil
	}
	return list, s.unlessDenied(subject, 0, what, err)
}

// readFeatures refuses the features of Confluent's registry that have routes of their own.
func (s *schemaSource) readFeatures(ctx context.Context) error {
	for _, feature := range []struct{ noun, uri string }{
		{"exporter", "/exporters?"}, {"encryption key", "/dek-registry/v1/keks?"},
	} {
		names, err := getFeature[string](ctx, s, "", "its "+feature.noun+"s", feature.uri)
		if err != nil {
			return err
		}
		for _, name := range names {
			s.refuse("", 0, "It has the %s %s, which klamm does not support.", feature.noun, name)
		}
	}
	if err := s.readAliases(ctx); err != nil {
		return err
	}
	return s.readAssociations(ctx)
}

// readAliases refuses the aliases of subjects. They are settings of names without versions, which no other list has.
func (s *schemaSource) readAliases(ctx context.Context) error {
	type aliased struct {
		Subject string   `json:"subject"`
		Aliases []string `json:"aliases"`
	}
	all, err := getFeature[aliased](ctx, s, "", "its aliases", "/schemas?aliases=true&latestOnly=true&limit=100")
	if _, isTooLong := errors.AsType[*http.MaxBytesError](err); isTooLong { // it ignores the limit, so it has no aliases
		return nil
	}
	for _, one := range all {
		for _, alias := range one.Aliases {
			s.refuse(one.Subject, 0, "It has the alias %s, which klamm does not support.", alias)
		}
	}
	return err
}

// readAssociations refuses the associations, by which serializers find another subject than that of their topic.
func (s *schemaSource) readAssociations(ctx context.Context) error {
	uri := func(subject string) string { return "/associations/subjects/" + subjectInPath(subject) + "?" }
	if len(s.subjects) == 0 || lacksRoute(s.get(ctx, uri(s.subjects[0]), nil)) {
		return nil
	}
	type association struct {
		Topic string `json:"resourceName"`
		Type  string `json:"associationType"`
	}
	return readEach(ctx, s, "Reading associations", s.subjects, func(ctx context.Context, subject string) error {
		all, err := getFeature[association](ctx, s, subject, "its associations", uri(subject))
		for _, a := range all {
			s.refuse(subject, 0, "It has an association with topic %s, which cannot be copied. Serializers will ask "+
				"for subject %s-%s.", a.Topic, a.Topic, a.Type)
		}
		return err
	})
}

package admin

import (
	"context"
	"fmt"
	"net/http"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// topicName returns the argument {topic} if it can be part of a path in the store.
func (r *request) topicName() (string, error) {
	name := r.args["topic"]
	if err := cluster.ValidateTopicName(name); err != nil {
		return "", &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("%q is not the name of a topic", name)}
	}
	return name, nil
}

func (s *Server) runningMerge(r *request) (any, error) {
	name, err := r.topicName()
	if err != nil {
		return nil, err
	}
	return s.Merges.Status(r, name)
}

func (s *Server) stopMerge(r *request) (any, error) {
	name, err := r.topicName()
	if err != nil {
		return nil, err
	}
	noted := r.change("finish the restore of topic "+name+" without the records of the newer one", name)
	err = forbidden("the ACLs do not allow you to delete topic " + name)
	if r.Deletes(name) {
		err = s.Merges.Stop(r, name)
	}
	if err != nil {
		noted.Refused = err.Error()
	}
	s.Audit.Note(noted)
	return done{}, err
}

// addStandIns fills in the auto-created topics that have the names of deleted ones.
func (s *Server) addStandIns(ctx context.Context, deleted []klammapi.DeletedTopic) error {
	var reads coord.Reads
	own := map[string]*coord.Found[coord.TopicSettings]{}
	for _, d := range deleted {
		if d.NameTaken && own[d.Topic] == nil {
			own[d.Topic] = reads.TopicSettings(d.Topic)
		}
	}
	if err := reads.Do(ctx, s.Store); err != nil {
		return err
	}
	image := s.Topics.Image()
	for i, d := range deleted {
		id := image.TopicID(d.Topic)
		if d.NameTaken && d.Merged == nil && id.String() != d.TopicID && own[d.Topic].Value.IsAutoCreated(id) {
			deleted[i].StandInID = id.String()
		}
	}
	return nil
}

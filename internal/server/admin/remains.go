package admin

import (
	"encoding/json"
	"net/http"

	"klamm/internal/klammapi"
	"klamm/internal/recovery/remains"
	"klamm/internal/security/acl"
)

// remains searches this broker for deleted records.
func (s *Server) remains(r *request) (_ any, err error) {
	q := remains.Query{Topic: r.args["topic"], ShowsLogDirs: r.SeesCluster}
	if len(r.Body) > 0 && json.Unmarshal(r.Body, &q.RemainsRequest) != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the body is not the JSON of this request"}
	}
	if q.Key != nil && !r.allows(acl.Read, acl.Topic, q.Topic) {
		return nil, forbidden("the search for a key needs an ACL that allows READ on the topic")
	}
	image := s.Topics.Image()
	if q.Erasure, err = s.Undo.Erasure(r, image.TopicID(q.Topic)); err != nil {
		return nil, err
	}
	return remains.Search(r, remains.Broker{ID: s.Broker.ID, IsController: image.Controller() == s.Broker.ID,
		Store: s.Store, Image: image, Logs: s.Logs, Leads: s.Replicas.Leads, Bucket: s.Bucket,
		KeyMemory: s.Config.Broker().CleanerKeyBytes()}, q)
}

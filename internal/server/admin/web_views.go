package admin

import (
	"fmt"
	"net/http"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The views are the answers of the web API. Their JSON names are a contract with its users.
type (
	brokerView struct {
		ID           cluster.BrokerID    `json:"id"`
		Epoch        cluster.BrokerEpoch `json:"epoch"`
		ClusterID    string              `json:"clusterId"`
		Version      string              `json:"version"`
		Started      time.Time           `json:"started"`
		Listeners    []Listener          `json:"listeners"`
		LogDirs      []logDirView        `json:"logDirs"`
		Coordination string              `json:"coordination"`
		APIs         []apiView           `json:"apis"`
	}
	logDirView struct {
		Path           string `json:"path"`
		Online         bool   `json:"online"`
		Error          string `json:"error,omitempty"`
		TotalBytes     int64  `json:"totalBytes"`
		UsableBytes    int64  `json:"usableBytes"`
		Partitions     int    `json:"partitions"`
		PendingRemoval int    `json:"directoriesToRemove"`
	}
	apiView struct {
		Key  int16  `json:"key"`
		Name string `json:"name"`
		Min  int16  `json:"min"`
		Max  int16  `json:"max"`
	}
	topicView struct {
		Name       string          `json:"name"`
		ID         string          `json:"id,omitempty"`
		Internal   bool            `json:"internal"`
		Partitions []partitionView `json:"partitions"`
	}
	partitionView struct {
		Partition   int32               `json:"partition"`
		Leader      cluster.BrokerID    `json:"leader"` // -1 when there is none
		LeaderEpoch cluster.LeaderEpoch `json:"leaderEpoch"`
		Replicas    []cluster.BrokerID  `json:"replicas"`
		ISR         []cluster.BrokerID  `json:"isr"`
		Offline     []cluster.BrokerID  `json:"offline,omitempty"`
		Eligible    []cluster.BrokerID  `json:"eligible,omitempty"`
	}
)

func (s *Server) topics(r *request) (any, error) {
	out, sees := []topicView{}, r.Sees
	for t := range s.Topics.Image().Topics() {
		if sees(t.Name) {
			out = append(out, topicViewOf(t))
		}
	}
	return out, nil
}

func (s *Server) topic(r *request) (any, error) {
	name := r.args["topic"]
	t, ok := s.Topics.Image().Topic(name)
	if !ok || !r.Sees(name) {
		return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q does not exist, as far as broker %d knows", name, s.Broker.ID)}
	}
	return topicViewOf(t), nil
}

func topicViewOf(t *metadata.Topic) topicView {
	v := topicView{Name: t.Name, Internal: t.Internal, Partitions: []partitionView{}}
	if !t.ID.IsZero() {
		v.ID = t.ID.String()
	}
	for _, p := range t.Partitions {
		v.Partitions = append(v.Partitions, partitionView{p.Index, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.OfflineReplicas, p.Eligible})
	}
	return v
}

package web

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
)

// Broker describes the broker that the web address belongs to.
type Broker struct {
	ID           cluster.BrokerID
	Epoch        func() cluster.BrokerEpoch // of the present registration
	ClusterID    string
	Version      string
	Started      time.Time
	Coordination string // the name of the coordination engine
	Listeners    []Listener
	Logs         *commitlog.Manager
	APIs         *wire.APITable
}

// Listener describes a listener of the broker. Its JSON names are a contract with users of the web API.
type Listener struct {
	Name       string `json:"name"`
	Protocol   string `json:"protocol"`
	Bound      string `json:"bound"`
	Advertised string `json:"advertised"`
}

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
	}
)

func (s *Server) broker(*http.Request) (any, error) {
	b := s.o.Broker
	v := brokerView{ID: b.ID, Epoch: b.Epoch(), ClusterID: b.ClusterID, Version: b.Version, Started: b.Started,
		Coordination: b.Coordination, Listeners: b.Listeners}
	partitions, removals := map[string]int{}, map[string]int{}
	for _, l := range b.Logs.Logs() {
		partitions[l.Dir()]++
	}
	for _, p := range b.Logs.PendingDeletes() {
		removals[p.Dir]++
	}
	for _, d := range b.Logs.Dirs() {
		lv := logDirView{Path: d.Path, Online: d.Online, TotalBytes: d.Usage.Total, UsableBytes: d.Usage.Usable,
			Partitions: partitions[d.Path], PendingRemoval: removals[d.Path]}
		if d.Err != nil {
			lv.Error = d.Err.Error()
		}
		v.LogDirs = append(v.LogDirs, lv)
	}
	for _, a := range b.APIs.APIs(true) {
		v.APIs = append(v.APIs, apiView{a.Key, wire.APIName(a.Key), a.Min, a.Max})
	}
	return v, nil
}

// controller omits the details of events if there are access rules: they can contain names of topics.
func (s *Server) controller(*http.Request) (any, error) {
	status := s.o.Resources.Controller.Status()
	if s.access.allows != nil {
		status.Events = slices.Clone(status.Events)
		for i := range status.Events {
			status.Events[i].Detail = ""
		}
	}
	return status, nil
}

func (s *Server) topics(r *http.Request) (any, error) {
	out, sees := []topicView{}, s.access.topicsFor(r)
	for t := range s.o.Topics.Image().Topics() {
		if sees(t.Name) {
			out = append(out, topicViewOf(t))
		}
	}
	return out, nil
}

func (s *Server) topic(r *http.Request) (any, error) {
	name := r.PathValue("topic")
	t, ok := s.o.Topics.Image().Topic(name)
	if !ok || !s.access.topicsFor(r)(name) {
		return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: fmt.Sprintf("topic %q does not exist, as far as broker %d knows", name, s.o.Broker.ID)}
	}
	return topicViewOf(t), nil
}

func (s *Server) deletions(r *http.Request) (any, error) {
	return s.o.Resources.Deletions(r.Context(), isForwarded(r), s.access.topicsFor(r))
}

func (s *Server) deletion(r *http.Request) (any, error) {
	return s.o.Resources.deletion(r.Context(), r.PathValue("topic"), isForwarded(r), s.access.topicsFor(r))
}

func isForwarded(r *http.Request) bool { return r.Header.Get(forwardedHeader) != "" }

func (s *Server) leftovers(r *http.Request) (any, error) {
	return s.o.Resources.Leftovers(r.Context(), s.access.topicsFor(r))
}

func (s *Server) trash(r *http.Request) (any, error) {
	return s.o.Resources.Trash(r.Context(), s.access.topicsFor(r))
}

// openTransactionView is the transaction for which consumers of a partition with isolation.level=read_committed wait.
type openTransactionView struct {
	Topic           string    `json:"topic"`
	Partition       int32     `json:"partition"`
	TransactionalID string    `json:"transactionalId,omitempty"` // absent if it began under another leader, or before a restart
	ProducerID      int64     `json:"producerId"`
	ProducerEpoch   int16     `json:"producerEpoch"`
	FirstOffset     int64     `json:"firstOffset"` // these consumers read up to here
	Since           time.Time `json:"since"`
}

// openTransactions lists the oldest open transaction of each partition that this broker leads, the oldest first. It
// omits topics and transactional ids that the client may not describe.
func (s *Server) openTransactions(r *http.Request) (any, error) {
	out, sees := []openTransactionView{}, s.access.topicsFor(r)
	for _, t := range s.o.OpenTransactions() {
		if !sees(t.TP.Topic) {
			continue
		}
		if !s.access.mayDescribe(r, acl.TransactionalID, t.TransactionalID) {
			t.TransactionalID = ""
		}
		out = append(out, openTransactionView{t.TP.Topic, t.TP.Partition, t.TransactionalID, t.ProducerID, t.ProducerEpoch, t.FirstOffset, time.Now().Add(-t.Age)})
	}
	return out, nil
}

func topicViewOf(t *metadata.Topic) topicView {
	v := topicView{Name: t.Name, Internal: t.Internal, Partitions: []partitionView{}}
	if !t.ID.IsZero() {
		v.ID = t.ID.String()
	}
	for _, p := range t.Partitions {
		v.Partitions = append(v.Partitions, partitionView{p.Index, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.OfflineReplicas})
	}
	return v
}

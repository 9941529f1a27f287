package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// Broker describes this broker.
type Broker struct {
	ID         cluster.BrokerID
	Epoch      func() cluster.BrokerEpoch // of the present registration
	Registered func() bool                // reports whether its session with the store has not ended
	ClusterID  string
	Version    string
	Started    time.Time
	Web        string // the web address for other brokers; "" for none
	ConsoleURL string // its address in browsers; "" for plain HTTP at Web
	ConsoleOff bool
	// RegistryURL returns the URL of schema.registry.listen for the clients of a listener, or "" without that setting.
	RegistryURL func(listener string) string
	Listeners   []Listener
	APIs        func() []wire.API // as ApiVersions lists them
}

// Listener describes a listener of the broker. Its JSON names are a contract with users of the web API.
type Listener struct {
	Name       string `json:"name"`
	Protocol   string `json:"protocol"`
	Bound      string `json:"bound"`
	Advertised string `json:"advertised"`
}

func (s *Server) describeBroker(*request) (any, error) {
	b := s.Broker
	v := brokerView{ID: b.ID, Epoch: b.Epoch(), ClusterID: b.ClusterID, Version: b.Version, Started: b.Started,
		Coordination: s.Coordination.Name(), Listeners: b.Listeners}
	partitions, removals := map[string]int{}, map[string]int{}
	for _, l := range s.Logs.Logs() {
		partitions[l.Dir()]++
	}
	for _, p := range s.Logs.PendingDeletes() {
		removals[p.Dir]++
	}
	for _, d := range s.Logs.Dirs() {
		lv := logDirView{Path: d.Path, Online: d.Online, TotalBytes: d.Usage.Total, UsableBytes: d.Usage.Usable,
			Partitions: partitions[d.Path], PendingRemoval: removals[d.Path]}
		if d.Err != nil {
			lv.Error = d.Err.Error()
		}
		v.LogDirs = append(v.LogDirs, lv)
	}
	for _, a := range b.APIs() {
		v.APIs = append(v.APIs, apiView{a.Key, wire.APIName(a.Key), a.Min, a.Max})
	}
	return v, nil
}

func (s *Server) ownStatus(sees func(topic string) bool) klammapi.BrokerStatus {
	status := dirStatus(s.Logs)
	release, _, _ := strings.Cut(s.Broker.Version, " ")
	status.Throttle, status.Runs, status.Started = klammapi.Bytes(s.Throttle()), "klamm "+release, s.Broker.Started
	if status.Volumes = s.DescribeVolumes(sees); s.Volumes.Hung() != nil {
		return status // the rest may wait for the disk
	}
	status.In, status.Out = s.History.Rates()
	status.Store = s.Coordination.Status()
	status.Limits = slices.DeleteFunc(s.Limits(), func(l klammapi.Limit) bool { return !l.IsNear() })
	s.addRules(&status, sees)
	status.Security = s.Security()
	status.LacksOfBrokers = s.LacksOfBrokers()
	status.ChangedInternal = s.changedInternalTopics()
	status.Bucket = s.Bucket.Status(sees)
	return status
}

// dirStatus returns the state of this broker's log dirs.
func dirStatus(logs *commitlog.Manager) klammapi.BrokerStatus {
	s := klammapi.UnknownStatus()
	for _, dir := range logs.Dirs() {
		if !dir.Online {
			s.FailedDirs = append(s.FailedDirs, dir.Path)
		}
	}
	for _, v := range logs.Volumes() {
		usage := v.Status()
		s.AddDir(0, klammapi.Bytes(usage.Usable), klammapi.Bytes(usage.Capacity()))
	}
	if s.Bytes >= 0 {
		s.Bytes = klammapi.Bytes(logs.Size())
	}
	return s
}

// klammBrokers returns the brokers that run klamm, or have run it when they were last up.
func (s *Server) klammBrokers(r *request) (any, error) {
	names, err := coord.List(r, s.Store, coord.KlammBrokersPath)
	if err != nil {
		return nil, fmt.Errorf("list the brokers that run klamm: %w", err)
	}
	out := klammapi.KlammBrokers{IDs: []int32{}}
	for _, name := range names {
		if id, ok := coord.ParseBrokerName(name); ok {
			out.IDs = append(out.IDs, int32(id))
		}
	}
	return out, nil
}

func (s *Server) status(r *request) (any, error) { return s.ownStatus(r.Sees), nil }

func (s *Server) release(*request) (any, error) {
	return klammapi.Release{Version: s.Broker.Version}, nil
}

func (s *Server) consoleAddress(*request) (any, error) {
	if s.Broker.ConsoleOff {
		return map[string]string{"address": "", "url": ""}, nil
	}
	return map[string]string{"address": s.Broker.Web, "url": s.Broker.ConsoleURL}, nil
}

func (s *Server) registryURL(r *request) (any, error) {
	return klammapi.RegistryURL{URL: s.Broker.RegistryURL(r.Listener)}, nil
}

func (s *Server) etcdMembers(r *request) (any, error) { return s.Coordination.Members(r) }

func (s *Server) readClock(*request) (any, error) {
	r := s.Logs.Clock().Read()
	return klammapi.Clock{Broker: int32(s.Broker.ID), WallMs: r.Wall, JumpMs: r.Jump.Milliseconds()}, nil
}

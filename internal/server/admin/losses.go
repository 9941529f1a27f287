package admin

import (
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func (s *Server) losses(r *request) (any, error) { return s.Losses.List(r.Sees, r.SeesGroup), nil }

func (s *Server) dismissLosses(r *request) (any, error) { return struct{}{}, s.Losses.Dismiss(r) }

// noteLosses adds the losses of the cluster to the notes of the controller's broker.
func (s *Server) noteLosses(n *klammapi.NotedLogs, sees, seesGroup func(string) bool) {
	if s.Topics.Image().Controller() != s.Broker.ID {
		return
	}
	all := s.Losses.List(sees, seesGroup)
	isRestored := func(l klammapi.Loss) bool { return l.Cause == string(cluster.FromBackup) }
	isUnreplicated := func(l klammapi.Loss) bool { return l.Cause == string(cluster.LeaderChange) }
	n.LostEnds = klammapi.SummaryOf(all, func(l klammapi.Loss) bool { return !isRestored(l) && !isUnreplicated(l) })
	n.RestoredEnds, n.Unreplicated = klammapi.SummaryOf(all, isRestored), klammapi.SummaryOf(all, isUnreplicated)
}

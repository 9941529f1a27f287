package admin

import (
	"fmt"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
)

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
func (s *Server) openTransactions(r *request) (any, error) {
	return transactionViews(s.Replicas.OpenTransactions(), r.Call), nil
}

func transactionViews(open []replica.OpenTransaction, c klammapi.Call) []openTransactionView {
	out := []openTransactionView{}
	for _, t := range open {
		if !c.Sees(t.TP.Topic) {
			continue
		}
		if !c.SeesTransaction(t.TransactionalID) {
			t.TransactionalID = ""
		}
		out = append(out, openTransactionView{t.TP.Topic, t.TP.Partition, t.TransactionalID, t.ProducerID, t.ProducerEpoch, t.FirstOffset, time.Now().Add(-t.Age)})
	}
	return out
}

// abortMargin is the time that a coordinator gets to abort a transaction after its timeout.
const abortMargin = time.Minute

// lateTransactions lists the partitions whose oldest transaction no timeout explains.
func (n LogNotes) lateTransactions(sees func(string) bool) (late klammapi.NotedDirs) {
	for _, t := range n.Transactions() {
		if t.Age > n.TimeoutMax+abortMargin && sees(t.TP.Topic) {
			late.Add(t.TP.String(), fmt.Sprintf("producer %d, from offset %d, open for %v", t.ProducerID, t.FirstOffset,
				t.Age.Round(time.Second)))
		}
	}
	return late
}

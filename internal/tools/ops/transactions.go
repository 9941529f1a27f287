package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
)

// Transaction is one line of a list of transactions.
type Transaction struct {
	ID          string `json:"id" col:"TRANSACTION,name"`
	State       string `json:"state" col:"STATE"` // Empty, Ongoing, PrepareCommit, ... as Kafka names it
	Producer    int64  `json:"producer" col:"PRODUCER"`
	Coordinator int32  `json:"coordinator" col:"COORDINATOR,drop=1"`
}

// Open reports whether a transaction has begun and some partition does not have its outcome yet.
func (t Transaction) Open() bool {
	return t.State == "Ongoing" || strings.HasPrefix(t.State, "Prepare")
}

// Transactions returns the transactions of all brokers that answer, by id.
func (c *Client) Transactions(ctx context.Context) ([]Transaction, error) {
	all, err := c.Conn.Admin.ListTransactions(ctx, nil, nil)
	if err != nil && len(all) == 0 && !onlySomeAreSilent(err) {
		return nil, c.Conn.Failed("list transactions", err)
	}
	out := []Transaction{}
	for _, t := range all.Sorted() {
		out = append(out, Transaction{ID: t.TxnID, State: t.State, Producer: t.ProducerID, Coordinator: t.Coordinator})
	}
	return out, nil
}

// TransactionReport is the coordinator's information about a transaction.
type TransactionReport struct {
	Transaction
	Epoch      int16             `json:"epoch"`
	Timeout    int64             `json:"timeoutMs"`
	Since      *time.Time        `json:"since,omitempty"` // when it began; nil unless it is open
	Partitions []TransactionPart `json:"partitions"`
}

// TransactionPart is a partition that an open transaction has written to.
type TransactionPart struct {
	Topic     string `json:"topic" col:"TOPIC"`
	Partition int32  `json:"partition" col:"PARTITION"`
}

// Transaction reports on one transaction.
func (c *Client) Transaction(ctx context.Context, id string) (*TransactionReport, error) {
	known, err := c.Conn.Admin.ListTransactions(ctx, nil, nil) // asks no coordinator, because the first request to one creates its topic
	names := known.TransactionalIDs()
	if _, listed := known[id]; !listed && err != nil { // the broker that failed may have it
		return nil, c.Conn.Failed("list transactions", err)
	} else if !listed {
		return nil, missing("transaction", id, names)
	}
	all, err := viaCoordinators(ctx, c.Conn.Admin.DescribeTransactions, id)
	t, ok := all[id]
	if err != nil && !ok {
		return nil, c.Conn.Failed("look up the transaction", err)
	}
	if errors.Is(t.Err, kerr.TransactionalIDNotFound) {
		return nil, missing("transaction", id, names)
	}
	if t.Err != nil {
		return nil, Refused("look up", "transaction "+id, t.Err, "")
	}
	r := &TransactionReport{Transaction: Transaction{ID: id, State: t.State, Producer: t.ProducerID, Coordinator: t.Coordinator}, Epoch: t.ProducerEpoch, Timeout: int64(t.TimeoutMillis),
		Partitions: []TransactionPart{}}
	if r.Open() && t.StartTimestamp > 0 {
		since := time.UnixMilli(t.StartTimestamp).UTC()
		r.Since = &since
	}
	for _, topic := range t.Topics.Sorted() {
		for _, p := range topic.Partitions {
			r.Partitions = append(r.Partitions, TransactionPart{topic.Topic, p})
		}
	}
	return r, nil
}

// HangingTransaction is an open transaction in a partition that no coordinator will end.
type HangingTransaction struct {
	Producer  int64          `json:"producer" col:"PRODUCER,name"`
	Topic     string         `json:"topic" col:"TOPIC"`
	Partition int32          `json:"partition" col:"PARTITION"`
	Offset    klammapi.Count `json:"offset" col:"FIRST OFFSET,drop=1"`
	LastWrite time.Time      `json:"lastWrite" col:"LAST WRITE"`
	HoldsBack klammapi.Count `json:"holdsBack" col:"HOLDS BACK"` // records that readers of committed records cannot read

	epoch            int16
	coordinatorEpoch int32
}

// HangingTransactions returns transactions with no writes for longer than age that no coordinator has as open. Readers
// of committed records stop before them. topic limits the search unless it is "".
//
// If some partitions cannot be read, the error is of the kind Partial, and the result is still valid for the others. It
// returns an error if the answer of a coordinator is missing, or if the client may not see all transactions. Otherwise
// open transactions would seem to hang, and a marker would drop records that are committed later.
func (c *Client) HangingTransactions(ctx context.Context, topic string, age time.Duration) ([]HangingTransaction, error) {
	details, err := c.topicsOrAll(ctx, topic)
	if err != nil {
		return nil, err
	}
	found, unread, err := c.unended(ctx, details.TopicsSet(), time.Now().Add(-age))
	if err != nil || len(found) == 0 {
		return found, cmp.Or(err, unread)
	}
	open, err := c.openPartitions(ctx)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(h HangingTransaction) bool { return open[h.key()] })
	if len(found) == 0 {
		return found, unread
	}
	// A transaction may have ended between the two requests. A hanging one is still there.
	set := kadm.TopicsSet{}
	for _, h := range found {
		set.Add(h.Topic, h.Partition)
	}
	again, unreadNow, err := c.unended(ctx, set, time.Now().Add(-age))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(again, func(h HangingTransaction) bool {
		return !slices.ContainsFunc(found, func(f HangingTransaction) bool { return f.key() == h.key() && f.Offset == h.Offset })
	}), cmp.Or(unread, unreadNow)
}

// transactionsTopic has the states of transactions. The leader of a partition is the coordinator of the transactions in
// it.
const transactionsTopic = "__transaction_state"

// openPart is a partition with the producer of an open transaction.
type openPart struct {
	producer  int64
	topic     string
	partition int32
}

func (h HangingTransaction) key() openPart { return openPart{h.Producer, h.Topic, h.Partition} }

// topicsOrAll returns the details of one topic, or of all for "".
func (c *Client) topicsOrAll(ctx context.Context, topic string) (kadm.TopicDetails, error) {
	if topic != "" {
		d, err := c.TopicDetail(ctx, topic)
		return kadm.TopicDetails{topic: d}, err
	}
	all, err := c.allTopics(ctx)
	return all, c.Conn.Failed("list topics", err)
}

// unended returns the open transactions of partitions whose last write is before a time. unread names the partitions
// without an answer.
func (c *Client) unended(ctx context.Context, set kadm.TopicsSet, before time.Time) (found []HangingTransaction, unread, err error) {
	all, failure := c.describeProducers(ctx, set)
	if unread = unreadPartitions(set, all); unread != nil && !IsTimeout(failure) {
		set = c.withoutDeleted(ctx, set)
		unread = unreadPartitions(set, all)
	}
	if failure != nil && unread != nil {
		return nil, nil, c.Conn.Failed("ask for the producers", failure)
	}
	found = []HangingTransaction{}
	for _, p := range all.SortedProducers() {
		if last := time.UnixMilli(p.LastTimestamp).UTC(); p.CurrentTxnStartOffset >= 0 && last.Before(before) {
			found = append(found, HangingTransaction{Producer: p.ProducerID, Topic: p.Topic, Partition: p.Partition, Offset: klammapi.Count(p.CurrentTxnStartOffset), LastWrite: last,
				HoldsBack: -1, epoch: p.ProducerEpoch, coordinatorEpoch: p.CoordinatorEpoch})
		}
	}
	if len(found) == 0 {
		return found, unread, nil
	}
	var topics []string
	for _, h := range found {
		topics = append(topics, h.Topic)
	}
	ends, _ := c.Conn.Admin.ListEndOffsets(ctx, slices.Compact(topics)...) // without them the table lacks a column
	for i := range found {
		if end, ok := ends.Lookup(found[i].Topic, found[i].Partition); ok && end.Err == nil {
			found[i].HoldsBack = klammapi.Count(end.Offset) - found[i].Offset
		}
	}
	return found, unread, nil
}

// withoutDeleted returns the topics of a set that still exist, or all of them if no broker answers.
func (c *Client) withoutDeleted(ctx context.Context, set kadm.TopicsSet) kadm.TopicsSet {
	req := kmsg.NewPtrMetadataRequest() // by name, because a list of all topics also lacks those that the client may not see
	for _, name := range set.Topics() {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := c.Conn.askSeeds(ctx, req)
	if err != nil {
		return set
	}
	left := maps.Clone(set)
	for _, t := range resp.Topics {
		if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			delete(left, deref(t.Topic))
		}
	}
	return left
}

// unreadPartitions returns an error with the partitions of a set whose producers are not known, or nil.
func unreadPartitions(set kadm.TopicsSet, answers kadm.DescribedProducersTopics) error {
	var names []string
	var denied error
	reason := "no answer"
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			d, ok := answers[t.Topic].Partitions[p]
			switch {
			case !ok:
			case d.Err != nil:
				reason = lastCause(d.Err)
			default:
				continue
			}
			if denied == nil && deniedKind(d.Err) != "" {
				denied = Refused("ask for the producers of", "topic "+t.Topic, d.Err, "")
			}
			names = append(names, fmt.Sprintf("%s-%d", t.Topic, p))
		}
	}
	if len(names) == 0 {
		return nil
	}
	const shown = 5
	text := strings.Join(names[:min(len(names), shown)], ", ")
	if more := len(names) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	text = "transactions may hang in partitions that could not be checked: " + text
	if denied != nil {
		return InPart(denied, "%s. One reason", text)
	}
	return &Error{Kind: Partial, Text: fmt.Sprintf("%s (%s)", text, reason), Next: "Check that they have a leader."}
}

// openPartitions returns the partitions in which a coordinator has an open transaction. It returns an error unless all
// coordinators have answered.
func (c *Client) openPartitions(ctx context.Context) (map[openPart]bool, error) {
	incomplete := func(reason string, cause error) error {
		return &Error{Kind: Failed, Text: "cannot tell which transactions hang, because a coordinator may still end them: " + reason,
			Next: "Try again when all brokers run.", Cause: cause}
	}
	topics, err := c.Conn.Admin.ListTopicsWithInternal(ctx, transactionsTopic) // a list of all topics leaves out hidden ones
	if err != nil {
		return nil, c.Conn.Failed("look up the topic "+transactionsTopic, err)
	}
	if err := topics[transactionsTopic].Err; errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, hiddenTransactions("you may not describe the topic "+transactionsTopic, err)
	}
	if err := c.seesAllTransactions(ctx); err != nil {
		return nil, err
	}
	for _, p := range topics[transactionsTopic].Partitions.Sorted() {
		if p.Leader < 0 {
			return nil, incomplete(fmt.Sprintf("%s-%d has no leader", transactionsTopic, p.Partition), p.Err)
		}
	}
	all, err := c.Conn.Admin.ListTransactions(ctx, nil, nil)
	if err != nil {
		return nil, incomplete("not every broker lists its transactions ("+lastCause(err)+")", err)
	}
	var ids []string
	for id, t := range all {
		if (Transaction{State: t.State}).Open() {
			ids = append(ids, id)
		}
	}
	open := map[openPart]bool{}
	if len(ids) == 0 {
		return open, nil
	}
	described, err := viaCoordinators(ctx, c.Conn.Admin.DescribeTransactions, ids...)
	if err != nil {
		return nil, c.Conn.Failed("look up transactions", err) // a transaction that cannot be described may be open
	}
	for _, t := range described {
		if t.Err != nil && !errors.Is(t.Err, kerr.TransactionalIDNotFound) {
			return nil, Refused("look up", "transaction "+t.TxnID, t.Err, "")
		}
		for topic, parts := range t.Topics {
			for p := range parts {
				open[openPart{t.ProducerID, topic, p}] = true
			}
		}
	}
	return open, nil
}

// AbortHanging ends hanging transactions with a marker. Readers of committed records then skip their records.
func (c *Client) AbortHanging(ctx context.Context, hanging []HangingTransaction) error {
	for _, h := range hanging {
		set := kadm.TopicsSet{}
		set.Add(h.Topic, h.Partition)
		resp, err := c.Conn.Admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{ProducerID: h.Producer, ProducerEpoch: h.epoch, CoordinatorEpoch: max(h.coordinatorEpoch, 0), Topics: set})
		if err != nil {
			return c.Conn.Failed("write the marker", err)
		}
		for _, r := range resp.SortedPartitions() {
			if r.Err != nil {
				return Refused("end the transaction in", fmt.Sprintf("partition %d of %s", h.Partition, h.Topic), r.Err, "")
			}
		}
	}
	return nil
}

// abortPause is the time between two checks of a running abort.
const abortPause = 100 * time.Millisecond

// AbortTransaction aborts the open transaction of an id. Its producer is fenced: its next request returns an error, and
// it must start again.
//
// The request aborts the transaction that is open when it arrives. So AbortTransaction checks before each attempt that
// this is still t, and not the next transaction of a producer that has started again.
func (c *Client) AbortTransaction(ctx context.Context, t *TransactionReport) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = &t.ID, int32(cmp.Or(t.Timeout, 60_000)), -1, -1
	for asked := false; ; {
		now, err := c.Transaction(ctx, t.ID)
		if err != nil {
			return err
		}
		committed := strings.HasSuffix(now.State, "Commit") // it is being committed, or was
		switch same := now.Open() && sameTime(now.Since, t.Since); {
		case committed && (same || !now.Open()):
			return &Error{Kind: Failed, Text: "transaction " + t.ID + " is not aborted: its producer has committed it",
				Next: "See its state: " + shell.Command("klamm txn describe", t.ID)}
		case !same && asked:
			return nil
		case !same:
			return &Error{Kind: Failed, Text: "transaction " + t.ID + " has ended in the meantime. Nothing has changed",
				Next: "See its state: " + shell.Command("klamm txn describe", t.ID)}
		case now.State == "Ongoing":
			resp, err := req.RequestWith(ctx, c.Conn.Kafka)
			if err != nil {
				return c.Conn.Failed("abort the transaction", err)
			}
			err = kerr.ErrorForCode(resp.ErrorCode)
			if !errors.Is(err, kerr.ConcurrentTransactions) && !notYet(err) {
				return Refused("abort", "transaction "+t.ID, err, "")
			}
			asked = true
		default:
			asked = true // another request aborts it already
		}
		if !wait.Sleep(ctx, abortPause) {
			return c.Conn.Failed("abort the transaction", ctx.Err())
		}
	}
}

func sameTime(a, b *time.Time) bool { return a != nil && b != nil && a.Equal(*b) }

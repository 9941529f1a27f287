package metrics

import (
	"context"
	"strings"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/broker/txn"
	txncoordinator "klamm/internal/broker/txn/coordinator"
)

// Transactions covers the transaction coordinator.
func Transactions(c *txncoordinator.Coordinator) Source { return func(e emitter) { e.transactions(c) } }

// lateTransactionMargin is added to transaction.max.timeout.ms before an open transaction counts as late: its
// coordinator needs time to abort it (Kafka: ProducerStateManager.LATE_TRANSACTION_BUFFER_MS).
const lateTransactionMargin = 5 * time.Minute

// OpenTransactions covers the transactions that consumers with isolation.level=read_committed wait for.
func OpenTransactions(list func() []replica.OpenTransaction, maxTimeout time.Duration) Source {
	return func(e emitter) {
		open := list()
		late, oldest := 0, time.Duration(0)
		for _, t := range open {
			oldest = max(oldest, t.Age)
			if t.Age > maxTimeout+lateTransactionMargin {
				late++
			}
		}
		e.gauge("kafka_server_replicamanager_partitionswithlatetransactionscount", "partitions led here with a transaction that no coordinator ends", float64(late))
		e.gauge("klamm_partitions_with_open_transactions", "partitions led here with an open transaction", float64(len(open)))
		e.gauge("klamm_oldest_open_transaction_seconds", "age of the oldest open transaction in the partitions led here; 0 if there is none", oldest.Seconds())
	}
}

// transactions omits the figures of shards that take longer than a second to answer.
func (e emitter) transactions(c *txncoordinator.Coordinator) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m := c.Metrics(ctx)
	const p = "kafka_coordinator_transaction_transactionmarkerchannelmanager_"
	e.gauge(p+"unknowndestinationqueuesize", "transaction markers for partitions without a live leader", float64(m.Leaderless))
	e.gauge(p+"logappendretryqueuesize", "transactions whose end could not be recorded yet", float64(m.Unfinished))
	for s := txn.Empty; s <= txn.CompleteAbort; s++ {
		e.gauge("klamm_transaction_ids_"+strings.ToLower(s.String()), "transactional ids in this state, coordinated by this broker", float64(m.IDs[s]))
	}
	e.gauge("klamm_transaction_requests_waiting", "requests that wait until the state of their transactional id changes", float64(m.Waiting))
	e.gauge("klamm_transaction_markers_waiting", "transaction markers that are not written yet", float64(m.Markers))
	e.gauge("klamm_transaction_partitions", "partitions of __transaction_state that this broker serves or loads", float64(m.Partitions))
	e.counter("klamm_transaction_commits_total", "transactions committed", float64(m.Committed))
	e.counter("klamm_transaction_aborts_total", "transactions aborted", float64(m.Aborted))
	e.counter("klamm_transaction_forced_aborts_total", "transactions aborted because of their timeout, or because another producer took over their id", float64(m.TimedOut))
	e.counter("klamm_transaction_loads_total", "partitions of __transaction_state read into memory", float64(m.Loads))
	e.counter("klamm_transaction_loads_failed_total", "loads of __transaction_state that failed and were retried", float64(m.Failed))
	e.counter("klamm_transaction_load_seconds_total", "duration of all loads of __transaction_state", m.Time.Seconds())
	e.gauge("klamm_transaction_load_seconds_max", "duration of the longest load of __transaction_state", m.TimeMax.Seconds())
	e.counter("klamm_transaction_records_appended_total", "transaction state records stored", float64(m.RecordsAppended))
	e.counter("klamm_transaction_appends_failed_total", "batches of transaction state that could not be stored", float64(m.AppendsFailed))
}

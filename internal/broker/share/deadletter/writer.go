package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/broker/topics"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// Options configure a Writer. All fields are required.
type Options struct {
	Config      *config.Dynamic
	Cache       *metadata.Cache
	CreateTopic func(context.Context, topics.NewTopic) error
	Dial        func(context.Context, cluster.BrokerID) (*wire.ClientConn, error)
}

const writeTimeout = 10 * time.Second

// ErrJustCreated reports that the topic was missing, and will have leaders in a moment.
var ErrJustCreated = errors.New("it has just been created")

// Writer produces dead letters with acks=all, as the broker's own principal. It is safe for concurrent use.
type Writer struct {
	o     Options
	ctx   context.Context
	stop  context.CancelFunc
	conns *wire.Pool
}

// New returns a writer, which must be closed.
func New(o Options) *Writer {
	w := &Writer{o: o, conns: wire.NewPool(o.Dial)}
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// Close ends the writes and closes the connections.
func (w *Writer) Close() error {
	w.stop()
	w.conns.Close() // pending writes fail, and the next leader repeats them
	return nil
}

// Write writes one batch with the first letters to a topic, and returns their number. That is 0 after an error.
func (w *Writer) Write(topic string, from Source, letters []Letter) (int, error) {
	ctx, cancel := context.WithTimeout(w.ctx, writeTimeout)
	defer cancel()
	n, err := w.write(ctx, topic, from, letters)
	if err != nil {
		return 0, fmt.Errorf("topic %s: %w", topic, err)
	}
	return n, nil
}

func (w *Writer) write(ctx context.Context, topic string, from Source, letters []Letter) (int, error) {
	if err := w.o.Config.Broker().ShareGroups.CheckDeadLetterTopic(topic); err != nil {
		return 0, err
	}
	im, cfg := w.o.Cache.Image(), w.o.Config.LogConfig(topic)
	t, ok := im.Topic(topic)
	switch {
	case !ok || len(t.Partitions) == 0:
		return 0, w.create(ctx, topic)
	case !cfg.TakesDeadLetters:
		return 0, errors.New("it needs the setting " + config.TakesDeadLettersKey + "=true")
	}
	to := cluster.TopicPartition{Topic: topic, Partition: from.Partition % int32(len(t.Partitions))}
	p, ok := im.Partition(to)
	if !ok || p.Leader < 0 {
		return 0, fmt.Errorf("partition %d has no leader", to.Partition)
	}
	batch, n, err := encode(from, letters, time.Now().UnixMilli(), cfg.MaxMessageBytes)
	if err != nil || n == 0 {
		return 0, cmp.Or(err, fmt.Errorf("raise its max.message.bytes for the record at offset %d", letters[0].Offset))
	}
	conn, err := w.conns.Get(ctx, p.Leader)
	if err != nil {
		return 0, err
	}
	return n, conn.Produce(ctx, to, batch, writeTimeout)
}

// create creates a missing topic if the broker may. It always returns an error.
func (w *Writer) create(ctx context.Context, topic string) error {
	if !w.o.Config.Broker().ShareGroups.CreatesDeadLetterTopics {
		return errors.New("it does not exist; create it with " + config.TakesDeadLettersKey + "=true")
	}
	err := w.o.CreateTopic(ctx, topics.NewTopic{Name: topic, Partitions: -1, ReplicationFactor: -1,
		Settings: []topics.Setting{{Name: config.TakesDeadLettersKey, Value: new("true")}}})
	return cmp.Or(err, ErrJustCreated)
}

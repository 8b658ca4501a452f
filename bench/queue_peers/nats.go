package main

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A stream in files with one durable pull consumer. As in a topic, acknowledged records stay.
type jetStream struct{}

const consumerName = "workers"

func dialNATS(q *queue) (jetstream.JetStream, error) {
	connection, err := nats.Connect(q.node)
	if err != nil {
		return nil, err
	}
	return jetstream.New(connection, jetstream.WithDefaultTimeout(2*time.Second))
}

func (jetStream) create(q *queue) error {
	js, err := dialNATS(q)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	stream, err := js.CreateStream(context.Background(),
		jetstream.StreamConfig{Name: q.name, Storage: jetstream.FileStorage, Replicas: 3})
	if err != nil {
		return err
	}
	consumer, err := stream.CreateOrUpdateConsumer(context.Background(), jetstream.ConsumerConfig{
		Durable: consumerName, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: -1})
	if err != nil {
		return err
	}
	state, err := consumer.Info(context.Background())
	if err != nil {
		return err
	}
	if state.Cluster == nil || state.Cluster.Leader == "" || len(state.Cluster.Replicas) != 2 {
		return fmt.Errorf("the consumer of %s has no leader with two followers", q.name)
	}
	// bench/queues names each node after its port.
	q.node = "127.0.0.1:" + state.Cluster.Leader
	return nil
}

func (jetStream) fill(q *queue, first, end int) error {
	const window = 500
	js, err := dialNATS(q)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	for ; first < end; first += window {
		var pending []jetstream.PubAckFuture
		for number := first; number < min(end, first+window); number++ {
			confirmation, err := js.PublishAsync(q.name, record(number))
			if err != nil {
				return err
			}
			pending = append(pending, confirmation)
		}
		timeout := time.After(stallMax)
		for _, confirmation := range pending {
			select {
			case <-confirmation.Ok():
			case err := <-confirmation.Err():
				return err
			case <-timeout:
				return nats.ErrTimeout
			}
		}
	}
	return nil
}

func (jetStream) worker(q *queue, fetch int, take func([]byte)) (func() error, error) {
	js, err := dialNATS(q)
	if err != nil {
		return nil, err
	}
	consumer, err := js.Consumer(context.Background(), q.name, consumerName)
	return func() error {
		_, err := consumer.Consume(func(message jetstream.Msg) {
			take(message.Data())
			check("acknowledging", message.Ack())
		}, jetstream.PullMaxMessages(fetch))
		return err
	}, err
}

func (jetStream) finished(q *queue) (bool, error) {
	js, err := dialNATS(q)
	if err != nil {
		return false, err
	}
	defer js.Conn().Close()
	consumer, err := js.Consumer(context.Background(), q.name, consumerName)
	if err != nil {
		return false, err
	}
	state := consumer.CachedInfo()
	return state.NumPending == 0 && state.NumAckPending == 0, nil
}

package main

import (
	"errors"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Quorum queues. The node that declares a queue leads it, and its workers connect there.
type rabbitMQ struct {
	stops []func() // One for each worker.
}

func quorum() amqp.Table {
	return amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": 3}
}

func dialRabbit(q *queue) (*amqp.Connection, *amqp.Channel, error) {
	connection, err := amqp.Dial("amqp://bench:bench@" + q.node)
	if err != nil {
		return nil, nil, err
	}
	channel, err := connection.Channel()
	return connection, channel, err
}

// declare creates the queue if it is missing, and returns the number of records that are ready.
func declare(q *queue) (int, error) {
	connection, channel, err := dialRabbit(q)
	if err != nil {
		return 0, err
	}
	defer connection.Close()
	state, err := channel.QueueDeclare(q.name, true, false, false, false, quorum())
	return state.Messages, err
}

func (*rabbitMQ) create(q *queue) error {
	_, err := declare(q)
	return err
}

func (*rabbitMQ) fill(q *queue, first, end int) error {
	connection, channel, err := dialRabbit(q)
	if err != nil {
		return err
	}
	defer connection.Close()
	if err := channel.Confirm(false); err != nil {
		return err
	}
	var pending []*amqp.DeferredConfirmation
	for number := first; number < end; number++ {
		message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: record(number)}
		confirmation, err := channel.PublishWithDeferredConfirm("", q.name, false, false, message)
		if err != nil {
			return err
		}
		pending = append(pending, confirmation)
	}
	for _, confirmation := range pending {
		if !confirmation.Wait() {
			return errors.New("a record was refused")
		}
	}
	return nil
}

func (r *rabbitMQ) worker(q *queue, fetch int, take func([]byte)) (func() error, error) {
	connection, channel, err := dialRabbit(q)
	if err != nil {
		return nil, err
	}
	var running sync.WaitGroup
	stop := make(chan struct{})
	r.stops = append(r.stops, func() {
		close(stop)
		running.Wait()
		check("closing a channel", channel.Close())
		connection.Close()
	})
	work := func(deliveries <-chan amqp.Delivery) {
		// One acknowledgement covers half of the window, so the other half is on its way meanwhile.
		var last uint64
		held := 0
		acknowledge := func() {
			if held > 0 {
				check("acknowledging", channel.Ack(last, true))
			}
			held = 0
		}
		defer acknowledge()
		for {
			select {
			case delivery, isOpen := <-deliveries:
				if !isOpen {
					check("consuming", errors.New("the channel was closed"))
				}
				take(delivery.Body)
				last = delivery.DeliveryTag
				if held++; held >= (fetch+1)/2 {
					acknowledge()
				}
			case <-stop:
				return
			}
		}
	}
	return func() error {
		deliveries, err := channel.Consume(q.name, "", false, false, false, false, nil)
		if err == nil {
			running.Go(func() { work(deliveries) })
		}
		return err
	}, channel.Qos(fetch, 0, false)
}

// A queue counts only records that are ready. Closing the workers makes the unacknowledged ones so.
func (r *rabbitMQ) finished(q *queue) (bool, error) {
	inParallel(len(r.stops), func(i int) { r.stops[i]() })
	r.stops = nil
	ready, err := declare(q)
	return ready == 0, err
}

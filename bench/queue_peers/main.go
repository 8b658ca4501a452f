// Drains a backlog from RabbitMQ or NATS JetStream as `taffrail bench queue-drain` and `queue-one`
// do from a share group, and prints the records a second. bench/queues builds and runs it.
package main

import (
	"encoding/binary"
	"flag"
	"fmt"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	queues      = 6 // As many as the share group has partitions.
	recordBytes = 100
	stallMax    = time.Minute
)

// A system has three nodes, and replicates each queue to all of them.
type system interface {
	// create makes the queue. Its node is the one that the other methods should connect to.
	create(q *queue) error
	// fill stores the records with these numbers, and waits until all are confirmed.
	fill(q *queue, first, end int) error
	// worker connects, and returns a function that starts to take and acknowledge records, with at
	// most `fetch` at a time.
	worker(q *queue, fetch int, take func(record []byte)) (start func() error, err error)
	// finished reports whether the nodes hold no unacknowledged record. It may stop the workers.
	finished(q *queue) (bool, error)
}

type queue struct {
	name string
	node string // HOST:PORT
}

func record(number int) []byte {
	value := make([]byte, recordBytes)
	binary.BigEndian.PutUint64(value, uint64(number))
	return value
}

func check(what string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", what, err)
	}
}

// retry repeats an attempt until it succeeds, for at most stallMax.
func retry(what string, attempt func() error) {
	deadline := time.Now().Add(stallMax)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			check(what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func inParallel(count int, body func(index int)) {
	var group sync.WaitGroup
	for index := range count {
		group.Go(func() { body(index) })
	}
	group.Wait()
}

// drain returns the time from the start of the workers until the last record was delivered.
func drain(s system, all []queue, records, workers, fetch int) time.Duration {
	delivered := make([]atomic.Bool, records)
	var count atomic.Int64
	done := make(chan time.Time, 1)
	take := func(value []byte) {
		if !delivered[binary.BigEndian.Uint64(value)].Swap(true) && count.Add(1) == int64(records) {
			done <- time.Now()
		}
	}
	starts := make([]func() error, workers)
	for i := range starts {
		var err error
		starts[i], err = s.worker(&all[i%queues], fetch, take)
		check("connecting a worker", err)
	}
	begin := time.Now()
	inParallel(workers, func(i int) { check("starting a worker", starts[i]()) })
	for before := int64(0); ; before = count.Load() {
		select {
		case end := <-done:
			return end.Sub(begin)
		case <-time.After(stallMax):
			if count.Load() == before {
				log.Fatalf("only %d of %d records were delivered", before, records)
			}
		}
	}
}

func main() {
	log.SetFlags(0)
	kind := flag.String("system", "", "rabbitmq or nats")
	addresses := flag.String("nodes", "", "HOST:PORT of the three nodes, with commas")
	records := flag.Int("records", 100_000, "the size of the backlog")
	workers := flag.Int("workers", 16, "each has a connection of its own")
	fetch := flag.Int("fetch", 500, "the records that a worker asks for at a time")
	flag.Parse()
	nodes := strings.Split(*addresses, ",")
	s := map[string]system{"rabbitmq": &rabbitMQ{}, "nats": &jetStream{}}[*kind]
	if s == nil || len(nodes) != 3 || *records < queues || *workers < queues || *fetch < 1 {
		log.Fatalf("name a -system and three -nodes, with at least %d -records and -workers", queues)
	}

	all := make([]queue, queues)
	run := time.Now().UnixMilli()
	for i := range all {
		all[i] = queue{fmt.Sprintf("bench-%d-%d", run, i), nodes[i%len(nodes)]}
		retry("creating a queue", func() error { return s.create(&all[i]) })
	}
	inParallel(queues, func(i int) {
		check("filling a queue", s.fill(&all[i], *records*i/queues, *records*(i+1)/queues))
	})
	elapsed := drain(s, all, *records, *workers, *fetch)
	for i := range all {
		retry("waiting for the acknowledgements", func() error {
			isFinished, err := s.finished(&all[i])
			if err == nil && !isFinished {
				return fmt.Errorf("queue %s has unfinished records", all[i].name)
			}
			return err
		})
	}
	fmt.Println(float64(*records) / elapsed.Seconds())
}

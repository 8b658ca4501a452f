package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"conformance/golib"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The verb of lib/cases/transactions.py. A session commits the offsets of what it has read, so it reads one record each time.
func transact(bootstrap, name string) {
	ctx := context.Background()
	session, err := kgo.NewGroupTransactSession(reaching(bootstrap, kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name+"-source"),
		kgo.RequireStableFetchOffsets(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(100*time.Millisecond))...)
	must(err)
	defer session.Close()
	// This version does not ask again by itself while the earlier transaction is being aborted.
	must(golib.Soon(func() error {
		_, _, err := session.Client().ProducerID(ctx)
		return err
	}))
	for n := 0; n < 6; n++ {
		must(session.PollRecords(ctx, 1).Err())
		must(session.Begin())
		for p := int32(0); p < 3; p++ {
			must(session.ProduceSync(ctx, &kgo.Record{Topic: name, Partition: p, Value: []byte(strconv.Itoa(n))}).FirstErr())
		}
		committed, err := session.End(ctx, n%2 == 0)
		must(err)
		if committed != (n%2 == 0) {
			golib.Fail("transaction %d: committed is %v", n, committed)
		}
	}
	reader, err := connect(bootstrap, kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(err)
	defer reader.Close()
	for read := 0; read < 9; {
		fetches := reader.PollFetches(ctx)
		must(fetches.Err())
		for _, record := range fetches.Records() {
			fmt.Println(record.Partition, string(record.Value))
			read++
		}
	}
}

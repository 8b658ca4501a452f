package main

import (
	"fmt"
	"strconv"
	"strings"

	"conformance/golib"

	"github.com/IBM/sarama"
)

// The verb of lib/cases/transactions.py.
func transact(bootstrap, name string) {
	config := settings()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Transaction.ID = name
	config.Net.MaxOpenRequests = 1
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	// It does not ask again by itself while the earlier transaction is being aborted.
	var producer sarama.SyncProducer
	must(golib.Soon(func() (err error) {
		producer, err = sarama.NewSyncProducer(strings.Split(bootstrap, ","), config)
		return err
	}))
	for n := 0; n < 6; n++ {
		must(producer.BeginTxn())
		for p := int32(0); p < 3; p++ {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: name, Partition: p, Value: sarama.StringEncoder(strconv.Itoa(n))})
			must(err)
		}
		must(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{name + "-source": {{Offset: int64(n+3) / 2}}}, name))
		if n%2 == 0 {
			must(producer.CommitTxn())
		} else {
			must(producer.AbortTxn())
		}
	}
	consumer, err := sarama.NewConsumer(strings.Split(bootstrap, ","), config)
	must(err)
	for p := int32(0); p < 3; p++ {
		reader, err := consumer.ConsumePartition(name, p, sarama.OffsetOldest)
		must(err)
		for i := 0; i < 3; i++ {
			fmt.Println(p, string((<-reader.Messages()).Value))
		}
	}
}

package main

import (
	"fmt"
	"time"

	"conformance/golib"

	"github.com/IBM/sarama"
)

// timesStep looks for a record by its time. Until 1.45.1 sarama leaves the newest time of a batch at
// -1, and the broker has to work it out of the records: a later one in go.mod would not show it.
func timesStep(brokers []string, topic string) golib.Step {
	return golib.Step{Name: "offsets by time", Body: func() error {
		config := sarama.NewConfig()
		config.Producer.Return.Successes = true
		// The search sees only committed records.
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Partitioner = sarama.NewManualPartitioner
		client, err := sarama.NewClient(brokers, config)
		if err != nil {
			return err
		}
		defer client.Close()
		producer, err := sarama.NewSyncProducerFromClient(client)
		if err != nil {
			return err
		}
		now := time.Now()
		offsets := []int64{}
		for _, age := range []time.Duration{10 * time.Minute, time.Minute} {
			message := &sarama.ProducerMessage{Topic: topic, Partition: 1, Timestamp: now.Add(-age), Value: sarama.StringEncoder("value")}
			_, offset, err := producer.SendMessage(message)
			if err != nil {
				return err
			}
			offsets = append(offsets, offset)
		}
		found, err := client.GetOffset(topic, 1, now.Add(-2*time.Minute).UnixMilli())
		if err != nil || found != offsets[1] {
			return fmt.Errorf("two minutes ago is offset %d, not %d: %v", found, offsets[1], err)
		}
		return nil
	}}
}

// transactions LIBRARY BOOTSTRAP TOPIC runs the script of tests/clients/transactions with a Go library.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	bootstrap = strings.Split(os.Args[2], ",")
	topic     = os.Args[3]
	ctx       = context.Background()
)

type producer interface {
	write(value string) // in a new transaction
	end(commit bool) error
	read(each func(value string) (more bool))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type franz struct{ *kgo.Client }

func openFranz() producer {
	client := must(kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.TransactionalID(topic)))
	_, _, err := client.ProducerID(ctx)
	check(err)
	return franz{client}
}

func (p franz) write(value string) {
	check(p.BeginTransaction())
	check(p.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

func (p franz) end(commit bool) error { return p.EndTransaction(ctx, kgo.TransactionEndTry(commit)) }

func (franz) read(each func(string) bool) {
	client := must(kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	for {
		for _, record := range client.PollFetches(ctx).Records() {
			if !each(string(record.Value)) {
				return
			}
		}
	}
}

type saramaProducer struct{ sarama.SyncProducer }

func openSarama() producer {
	config := sarama.NewConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = topic
	return saramaProducer{must(sarama.NewSyncProducer(bootstrap, config))}
}

func (p saramaProducer) write(value string) {
	check(p.BeginTxn())
	_, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	check(err)
}

func (p saramaProducer) end(commit bool) error {
	if commit {
		return p.CommitTxn()
	}
	return p.AbortTxn()
}

func (saramaProducer) read(each func(string) bool) {
	config := sarama.NewConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	consumer := must(sarama.NewConsumer(bootstrap, config))
	for message := range must(consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)).Messages() {
		if !each(string(message.Value)) {
			return
		}
	}
}

func main() {
	open := map[string]func() producer{"franz-go": openFranz, "sarama": openSarama}[os.Args[1]]
	zombie := open()
	zombie.write("committed")
	check(zombie.end(true))
	zombie.write("aborted")
	check(zombie.end(false))
	zombie.write("fenced")
	successor := open()
	if err := zombie.end(true); err != nil {
		fmt.Println("rejected", err)
	}
	successor.write("last")
	check(successor.end(true))
	successor.read(func(value string) bool {
		fmt.Println("read", value)
		return value != "last"
	})
}

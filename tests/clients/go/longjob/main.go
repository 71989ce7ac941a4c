// The worker of tests/clients/durable-locks, with franz-go. Arguments: BOOTSTRAP TOPIC.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	seeds, topic := strings.Split(os.Args[1], ","), os.Args[2]
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ConsumeTopics(topic), kgo.ShareGroup(topic))
	if err != nil {
		log.Fatal(err)
	}
	for {
		client.PollFetches(context.Background()).EachRecord(func(record *kgo.Record) {
			fmt.Println("got", record.DeliveryCount())
			_, _ = io.ReadAll(os.Stdin)
			record.Ack(kgo.AckAccept)
			fmt.Println("commit", client.FlushAcks(context.Background()))
		})
	}
}

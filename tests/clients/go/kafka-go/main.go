// segmentio/kafka-go as a client of the matrix.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"flotilla/clients/lines"
	"github.com/segmentio/kafka-go"
)

var codecs = map[string]kafka.Compression{"gzip": kafka.Gzip, "snappy": kafka.Snappy, "lz4": kafka.Lz4, "zstd": kafka.Zstd}

type client struct {
	bootstrap []string
	broker    *kafka.Client
	writer    *kafka.Writer // of one codec
	codec     string
	member    *kafka.Reader
	committed map[int]int64 // by this member: the next offset of each partition
}

func main() {
	lines.Serve(func(bootstrap []string) lines.Client {
		return &client{bootstrap: bootstrap, broker: &kafka.Client{Addr: kafka.TCP(bootstrap...), Timeout: lines.Patience, Transport: transport()}}
	})
}

func (c *client) Create(topic string, partitions, replicas int) error {
	answer, err := c.broker.CreateTopics(context.Background(), &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: partitions, ReplicationFactor: replicas}}})
	if err != nil {
		return err
	}
	return answer.Errors[topic]
}

func (c *client) Produce(topic, codec string, records []lines.Record) error {
	if codec != c.codec {
		if c.writer != nil {
			c.writer.Close()
		}
		c.writer = &kafka.Writer{Addr: kafka.TCP(c.bootstrap...), Balancer: &kafka.Murmur2Balancer{}, RequiredAcks: kafka.RequireAll,
			Compression: codecs[codec], BatchTimeout: 5 * time.Millisecond, MaxAttempts: 100, Transport: transport()}
		c.codec = codec
	}
	all := make([]kafka.Message, 0, len(records))
	for _, r := range records {
		all = append(all, kafka.Message{Topic: topic, Key: r.Key, Value: r.Value, Headers: []kafka.Header{{Key: "first", Value: r.First}}})
	}
	return c.writer.WriteMessages(context.Background(), all...)
}

func (c *client) Consume(group, topic string) (func(), error) {
	c.member = kafka.NewReader(kafka.ReaderConfig{Brokers: c.bootstrap, Dialer: dialer(), GroupID: group, Topic: topic, StartOffset: kafka.FirstOffset,
		SessionTimeout: 6 * time.Second, HeartbeatInterval: 500 * time.Millisecond, MaxWait: 100 * time.Millisecond})
	c.committed = map[int]int64{}
	return c.read, nil
}

func (c *client) read() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	m, err := c.member.FetchMessage(ctx)
	// A new generation begins where it found the last commit, though records that were buffered before it are
	// delivered, and committed, meanwhile: those come again.
	if err != nil || m.Offset < c.committed[m.Partition] {
		return
	}
	lines.Got(m.Partition, m.Offset, m.Time, m.Key, m.Value, m.Headers[0].Value)
	if c.member.CommitMessages(context.Background(), m) == nil {
		c.committed[m.Partition] = m.Offset + 1
		lines.Committed(m.Partition, m.Offset+1)
	}
}

func (c *client) Leave() error { return c.member.Close() }

func (c *client) Seek(topic string, partition int, ms int64) (int64, error) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: c.bootstrap, Dialer: dialer(), Topic: topic, Partition: partition})
	defer reader.Close()
	if err := reader.SetOffsetAt(context.Background(), time.UnixMilli(ms)); err != nil {
		return 0, err
	}
	m, err := reader.FetchMessage(context.Background())
	return m.Offset, err
}

func (c *client) Delete(string, int, int64) (int64, error) { return 0, lines.ErrNone }

func (c *client) Describe(topic, group string) (string, error) {
	ctx := context.Background()
	cluster, err := c.broker.Metadata(ctx, &kafka.MetadataRequest{Topics: []string{topic}})
	if err != nil {
		return "", err
	}
	groups, err := c.broker.DescribeGroups(ctx, &kafka.DescribeGroupsRequest{GroupIDs: []string{group}})
	if err != nil {
		return "", err
	}
	offsets, err := c.broker.OffsetFetch(ctx, &kafka.OffsetFetchRequest{GroupID: group, Topics: map[string][]int{topic: {0, 1, 2, 3}}})
	if err = errors.Join(err, groups.Groups[0].Error); err != nil {
		return "", err
	}
	committed := int64(0)
	for _, p := range offsets.Topics[topic] {
		committed += p.CommittedOffset
	}
	partitions := cluster.Topics[0].Partitions
	return fmt.Sprintf("brokers=%d partitions=%d replicas=%d state=%s members=%d committed=%d", len(cluster.Brokers), len(partitions),
		len(partitions[0].Replicas), groups.Groups[0].GroupState, len(groups.Groups[0].Members), committed), nil
}

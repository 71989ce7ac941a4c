// Sarama as a client of the matrix.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"flotilla/clients/lines"
	"github.com/IBM/sarama"
)

var codecs = map[string]sarama.CompressionCodec{
	"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
	"lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
}

type client struct {
	bootstrap []string
	writer    sarama.SyncProducer // of one codec
	codec     string
	member    sarama.ConsumerGroup
}

func main() {
	lines.Serve(func(bootstrap []string) lines.Client { return &client{bootstrap: bootstrap} })
}

func settings() *sarama.Config {
	s := sarama.NewConfig()
	secure(s)
	s.Producer.Return.Successes = true
	s.Producer.RequiredAcks = sarama.WaitForAll
	s.Producer.Retry.Max = 100
	s.Producer.Flush.Frequency = 5 * time.Millisecond
	s.Consumer.Offsets.Initial = sarama.OffsetOldest
	s.Consumer.Offsets.AutoCommit.Enable = false
	s.Consumer.Group.Session.Timeout = 6 * time.Second
	s.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	return s
}

func (c *client) admin() (sarama.ClusterAdmin, error) {
	return sarama.NewClusterAdmin(c.bootstrap, settings())
}

func (c *client) Create(topic string, partitions, replicas int) error {
	admin, err := c.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: int32(partitions), ReplicationFactor: int16(replicas)}, false)
}

func (c *client) Produce(topic, codec string, records []lines.Record) (err error) {
	if codec != c.codec {
		if c.writer != nil {
			c.writer.Close()
		}
		s := settings()
		s.Producer.Compression = codecs[codec]
		if c.writer, err = sarama.NewSyncProducer(c.bootstrap, s); err != nil {
			return err
		}
		c.codec = codec
	}
	all := make([]*sarama.ProducerMessage, 0, len(records))
	for _, r := range records {
		all = append(all, &sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(r.Key), Value: sarama.ByteEncoder(r.Value),
			Headers: []sarama.RecordHeader{{Key: []byte("first"), Value: r.First}}})
	}
	return c.writer.SendMessages(all)
}

// Setup, Cleanup and ConsumeClaim are what a member's session is made of.
func (c *client) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (c *client) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *client) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	// Commit makes one attempt, which fails while the coordinator moves. It sends nothing if all is committed.
	retry := time.NewTicker(500 * time.Millisecond)
	defer retry.Stop()
	for {
		select {
		case <-retry.C:
			session.Commit()
		case m, more := <-claim.Messages():
			if !more {
				return nil
			}
			lines.Got(int(m.Partition), m.Offset, m.Timestamp, m.Key, m.Value, m.Headers[0].Value)
			session.MarkMessage(m, "")
			if len(claim.Messages()) == 0 {
				session.Commit() // says nothing of its success
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

func (c *client) Consume(group, topic string) (func(), error) {
	member, err := sarama.NewConsumerGroup(c.bootstrap, group, settings())
	if err != nil {
		return nil, err
	}
	c.member = member
	go func() { // one session after the other
		for {
			err := member.Consume(context.Background(), []string{topic}, c)
			if errors.Is(err, sarama.ErrClosedConsumerGroup) {
				return
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				time.Sleep(100 * time.Millisecond)
			}
		}
	}()
	return nil, nil
}

func (c *client) Leave() error { return c.member.Close() }

func (c *client) Seek(topic string, partition int, ms int64) (int64, error) {
	cluster, err := sarama.NewClient(c.bootstrap, settings())
	if err != nil {
		return 0, err
	}
	defer cluster.Close()
	offset, err := cluster.GetOffset(topic, int32(partition), ms)
	if err != nil {
		return 0, err
	}
	reader, err := sarama.NewConsumerFromClient(cluster)
	if err != nil {
		return 0, err
	}
	from, err := reader.ConsumePartition(topic, int32(partition), offset)
	if err != nil {
		return 0, err
	}
	defer from.Close()
	select {
	case m := <-from.Messages():
		return m.Offset, nil
	case <-time.After(lines.Patience):
		return 0, errors.New("nothing to read there")
	}
}

func (c *client) Delete(topic string, partition int, offset int64) (int64, error) {
	admin, err := c.admin()
	if err != nil {
		return 0, err
	}
	defer admin.Close()
	if err := admin.DeleteRecords(topic, map[int32]int64{int32(partition): offset}); err != nil {
		return 0, err
	}
	cluster, err := sarama.NewClient(c.bootstrap, settings())
	if err != nil {
		return 0, err
	}
	defer cluster.Close()
	return cluster.GetOffset(topic, int32(partition), sarama.OffsetOldest)
}

func (c *client) Describe(topic, group string) (string, error) {
	admin, err := c.admin()
	if err != nil {
		return "", err
	}
	defer admin.Close()
	brokers, _, err := admin.DescribeCluster()
	if err != nil {
		return "", err
	}
	topics, err := admin.DescribeTopics([]string{topic})
	if err != nil {
		return "", err
	}
	groups, err := admin.DescribeConsumerGroups([]string{group})
	if err != nil {
		return "", err
	}
	offsets, err := admin.ListConsumerGroupOffsets(group, nil)
	if err != nil {
		return "", err
	}
	committed := int64(0)
	for _, block := range offsets.Blocks[topic] {
		committed += block.Offset
	}
	partitions := topics[0].Partitions
	return fmt.Sprintf("brokers=%d partitions=%d replicas=%d state=%s members=%d committed=%d", len(brokers), len(partitions),
		len(partitions[0].Replicas), groups[0].State, len(groups[0].Members), committed), nil
}

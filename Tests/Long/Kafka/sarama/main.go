// Manages a topic, produces and consumes in a group with sarama. Prints each value that the group reads.
//
//	sarama SERVERS CA CERTIFICATE KEY VERSION TOPIC
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/Shopify/sarama"
)

const recordsPerRound = 30

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func settings() *sarama.Config {
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	own := must(tls.LoadX509KeyPair(os.Args[3], os.Args[4]))
	config := sarama.NewConfig()
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = &tls.Config{RootCAs: authorities, Certificates: []tls.Certificate{own}}
	config.Version = must(sarama.ParseKafkaVersion(os.Args[5]))
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

// A member that stops after one round's records.
type member struct {
	count int32
	stop  func()
}

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
		if atomic.AddInt32(&m.count, 1) == recordsPerRound {
			m.stop()
		}
	}
	return nil
}

func main() {
	servers, topic := strings.Split(os.Args[1], ","), os.Args[6]
	admin := must(sarama.NewClusterAdmin(servers, settings()))
	for _, name := range []string{topic, topic + "-gone"} {
		check(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 3}, false))
	}
	check(admin.DeleteTopic(topic + "-gone"))
	for must(admin.ListTopics())[topic].NumPartitions != 3 {
		time.Sleep(10 * time.Millisecond)
	}
	codecs := []sarama.CompressionCodec{sarama.CompressionNone, sarama.CompressionGZIP, sarama.CompressionSnappy, sarama.CompressionLZ4}
	for round, codec := range codecs {
		config := settings()
		config.Producer.Compression = codec
		if round%2 == 1 {
			config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
		}
		var messages []*sarama.ProducerMessage
		for place := 0; place < recordsPerRound; place++ {
			value := sarama.StringEncoder(fmt.Sprint(round*recordsPerRound + place))
			messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: value, Value: value})
		}
		producer := must(sarama.NewSyncProducer(servers, config))
		if failures, failed := producer.SendMessages(messages).(sarama.ProducerErrors); failed {
			panic(failures[0])
		}
		check(producer.Close())
		group := must(sarama.NewConsumerGroup(servers, topic, settings()))
		running, stop := context.WithCancel(context.Background())
		check(group.Consume(running, []string{topic}, &member{stop: stop}))
		check(group.Close())
	}
}

// queuebench fills a JetStream work queue or a quorum queue of RabbitMQ with jobs of 128 bytes, or handles them.
//
//	queuebench nats|rabbitmq PORTS CERTS fill SECONDS                 makes a new queue, and writes for so long
//	queuebench nats|rabbitmq PORTS CERTS work SECONDS WORKERS BATCH   ends earlier if the queue is empty
//
// The workers share up to 8 connections to the queue's leader, and do not wait for the result of an acknowledgement.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
)

const name, connections, window = "jobs", 8, 2000

var (
	ports    []string
	security *tls.Config
)

// A peer's queue.
type queue interface {
	// fill makes a new queue, and adds jobs for so long.
	fill(length time.Duration)
	// connect returns the number of jobs, each worker's loop, and a function that counts the handled jobs.
	connect(workers, batch int) (int, []func(), func() int)
}

func check(err error) {
	if err != nil {
		log.Fatal("queuebench: ", err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// patiently repeats a request while the cluster may still be starting.
func patiently[T any](request func() (T, error)) T {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		if value, err := request(); err == nil || time.Now().After(deadline) {
			return must(value, err)
		}
	}
}

func payload() []byte {
	value := make([]byte, 128)
	rand.Read(value)
	return value
}

type jetStream struct{}

// dial connects to a server by its name, which is n0, n1 or n2.
func (jetStream) dial(server string) nats.JetStreamContext {
	address := "tls://127.0.0.1:" + ports[must(strconv.Atoi(server[1:]))]
	connection := patiently(func() (*nats.Conn, error) { return nats.Connect(address, nats.Secure(security)) })
	return must(connection.JetStream(nats.MaxWait(20 * time.Second)))
}

func (j jetStream) fill(length time.Duration) {
	js := j.dial("n0")
	stream := patiently(func() (*nats.StreamInfo, error) {
		if err := js.DeleteStream(name); err != nil && err != nats.ErrStreamNotFound {
			return nil, err
		}
		return js.AddStream(&nats.StreamConfig{Name: name, Retention: nats.WorkQueuePolicy, Replicas: 3})
	})
	must(js.AddConsumer(name, &nats.ConsumerConfig{Durable: name, AckPolicy: nats.AckExplicitPolicy, MaxAckPending: -1}))
	js = j.dial(stream.Cluster.Leader)
	for deadline := time.Now().Add(length); time.Now().Before(deadline); <-js.PublishAsyncComplete() {
		for i := 0; i < window; i++ {
			must(js.PublishAsync(name, payload()))
		}
	}
}

func (j jetStream) connect(workers, batch int) (int, []func(), func() int) {
	js := j.dial("n0")
	before := must(js.ConsumerInfo(name, name))
	var shared []nats.JetStreamContext
	var loops []func()
	for i := 0; i < workers; i++ {
		if i < connections {
			shared = append(shared, j.dial(before.Cluster.Leader))
		}
		subscription := must(shared[i%connections].PullSubscribe(name, name, nats.Bind(name, name)))
		loops = append(loops, func() {
			for {
				messages, err := subscription.Fetch(batch, nats.MaxWait(time.Minute))
				check(err)
				for _, message := range messages {
					check(message.Ack())
				}
			}
		})
	}
	stored := func() int { return int(must(js.StreamInfo(name)).State.Msgs) }
	jobs := stored()
	return jobs, loops, func() int {
		// Either count can lag behind the acknowledgements.
		now := must(js.ConsumerInfo(name, name))
		acknowledged, removed := int(now.Delivered.Stream)-now.NumAckPending, jobs-stored()
		if acknowledged > removed {
			return acknowledged
		}
		return removed
	}
}

type quorumQueue struct{}

var quorum = amqp.Table{"x-queue-type": "quorum", "x-queue-leader-locator": "client-local"}

func (quorumQueue) dial() *amqp.Connection {
	return must(amqp.DialTLS("amqps://guest:guest@127.0.0.1:"+ports[0], security))
}

func (q quorumQueue) fill(length time.Duration) {
	channel := must(q.dial().Channel())
	must(channel.QueueDelete(name, false, false, false))
	must(channel.QueueDeclare(name, true, false, false, false, quorum))
	check(channel.Confirm(false))
	confirms := channel.NotifyPublish(make(chan amqp.Confirmation, window))
	for deadline := time.Now().Add(length); time.Now().Before(deadline); {
		for i := 0; i < window; i++ {
			job := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: payload()}
			check(channel.PublishWithContext(context.Background(), "", name, false, false, job))
		}
		for i := 0; i < window; i++ {
			if !(<-confirms).Ack {
				log.Fatal("queuebench: RabbitMQ has refused a job")
			}
		}
	}
}

// A worker's prefetch is its batch, which it acknowledges at once. A job counts as handled when it arrives.
func (q quorumQueue) connect(workers, batch int) (int, []func(), func() int) {
	var handled atomic.Int64
	var shared []*amqp.Connection
	var loops []func()
	for i := 0; i < workers; i++ {
		if i < connections {
			shared = append(shared, q.dial())
		}
		channel := must(shared[i%connections].Channel())
		check(channel.Qos(batch, 0, false))
		loops = append(loops, func() {
			for job := range must(channel.Consume(name, "", false, false, false, false, nil)) {
				if job.DeliveryTag%uint64(batch) == 0 {
					check(job.Ack(true))
				}
				handled.Add(1)
			}
			log.Fatal("queuebench: RabbitMQ has closed a channel")
		})
	}
	found := must(must(shared[0].Channel()).QueueDeclare(name, true, false, false, false, quorum))
	return found.Messages, loops, func() int { return int(handled.Load()) }
}

func work(peer queue, limit time.Duration, workers, batch int) {
	jobs, loops, count := peer.connect(workers, batch)
	began, handled := time.Now(), 0
	for _, loop := range loops {
		go loop()
	}
	for handled < jobs && (handled == 0 || time.Since(began) < limit) {
		time.Sleep(20 * time.Millisecond)
		handled = count()
	}
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	fmt.Printf(`{"n":%d,"total":%d,"secs":%f,"p50_us":0,"p99_us":0,"client_cpu_s":%f}`+"\n",
		handled, handled, time.Since(began).Seconds(), float64(usage.Utime.Nano()+usage.Stime.Nano())/1e9)
}

func main() {
	words := os.Args
	peers := map[string]queue{"nats": jetStream{}, "rabbitmq": quorumQueue{}}
	if !(len(words) == 6 && words[4] == "fill" || len(words) == 8 && words[4] == "work") || peers[words[1]] == nil {
		log.Fatal("the first lines of queuebench.go list the arguments")
	}
	ports = strings.Split(words[2], ",")
	own := must(tls.LoadX509KeyPair(words[3]+"/client.crt", words[3]+"/client.key"))
	security = &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	security.RootCAs.AppendCertsFromPEM(must(os.ReadFile(words[3] + "/ca.crt")))
	length := must(time.ParseDuration(words[5] + "s"))
	if words[4] == "work" {
		work(peers[words[1]], length, must(strconv.Atoi(words[6])), must(strconv.Atoi(words[7])))
		return
	}
	peers[words[1]].fill(length)
	fmt.Println("{}")
}

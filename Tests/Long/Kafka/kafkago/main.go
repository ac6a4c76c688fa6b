// Reads partition 0 of a topic with kafka-go until its position is the end. Prints the offset and key of each message.
//
//	kafkago SERVER CA CERTIFICATE KEY TOPIC
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/segmentio/kafka-go"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	own := must(tls.LoadX509KeyPair(os.Args[3], os.Args[4]))
	dialer := kafka.Dialer{ClientID: "tests", TLS: &tls.Config{RootCAs: authorities, Certificates: []tls.Certificate{own}}}
	connection := must(dialer.DialLeader(context.Background(), "tcp", os.Args[1], os.Args[5], 0))
	end := must(connection.ReadLastOffset())
	// kafka.Reader has the same loop, but does not show its position.
	for position := must(connection.Seek(0, kafka.SeekStart)); position < end; position, _ = connection.Offset() {
		batch := connection.ReadBatch(1, 1<<20)
		for message, err := batch.ReadMessage(); err == nil; message, err = batch.ReadMessage() {
			fmt.Printf("%d:%s\n", message.Offset, message.Key)
		}
		check(batch.Close())
	}
}

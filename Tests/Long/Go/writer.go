// Writes records `NAME:0`, `NAME:1` and so on through one server until its input ends. Prints a line for each: `offset` and
// the offset, or `error` and the reason. An error other than OUTCOME_UNKNOWN ends it, too.
//
//	writer ADDRESS CERTIFICATES NAME [SERVICE_CONFIG]
//
// With a service config, which should have a retry policy, the records have a producer id and sequence numbers.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	pb "distlog/api/log_v1"
)

func main() {
	address, certs, name := os.Args[1], os.Args[2], os.Args[3]
	options := []grpc.DialOption{grpc.WithTransportCredentials(identity(certs))}
	idempotent := len(os.Args) > 4
	if idempotent {
		options = append(options, grpc.WithDefaultServiceConfig(os.Args[4]))
	}
	connection, err := grpc.Dial(address, options...)
	check(err)
	defer connection.Close()

	producer := &pb.InitProducerResponse{}
	if idempotent {
		producer, err = pb.NewProducersClient(connection).InitProducer(context.Background(), &pb.InitProducerRequest{})
		check(err)
	}
	var ended int32
	go func() {
		io.Copy(io.Discard, os.Stdin)
		atomic.StoreInt32(&ended, 1)
	}()
	client := pb.NewLogClient(connection)
	for number := uint64(0); atomic.LoadInt32(&ended) == 0; number++ {
		request := &pb.ProduceRequest{Record: &pb.Record{Value: []byte(fmt.Sprintf("%s:%d", name, number))}}
		if idempotent {
			request.ProducerId, request.ProducerEpoch, request.Sequence = producer.ProducerId, producer.ProducerEpoch, number
		}
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		answer, err := client.Produce(ctx, request)
		cancel()
		if err == nil {
			fmt.Println("offset", answer.Offset)
			continue
		}
		found := reason(err)
		fmt.Println("error", found)
		if found != "OUTCOME_UNKNOWN" {
			return
		}
	}
}

// The reason in the error's details, or the whole error if there is none.
func reason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info.Reason
		}
	}
	return err.Error()
}

func identity(folder string) credentials.TransportCredentials {
	certificate, err := tls.LoadX509KeyPair(folder+"/root.pem", folder+"/root-key.pem")
	check(err)
	authority, err := os.ReadFile(folder + "/ca.pem")
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: roots})
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

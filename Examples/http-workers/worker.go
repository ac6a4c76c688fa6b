// Turns orders into invoices, each once: go run worker.go NAME URL...
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

type object = map[string]any

func bill(record object) object {
	if record["encoding"] != "json" {
		return object{"id": record["id"], "reject": "the order is not JSON"}
	}
	order, _ := record["value"].(object)
	number, _ := order["quantity"].(json.Number)
	if quantity, err := number.Float64(); err == nil {
		invoice := object{"order": order["id"], "cents": 250 * quantity}
		return object{"id": record["id"], "outputs": []object{{"log": "invoices", "key": record["key"], "value": invoice}}}
	}
	return object{"id": record["id"], "reject": "the order has no quantity"}
}

// After a 413, half of the results are sent, and the other records come again. A single record fails.
func shrink(results []object) []object {
	if len(results) > 1 {
		return results[:len(results)/2]
	}
	return []object{{"id": results[0]["id"], "error": "the outputs are too large"}}
}

var servers, client = os.Args[2:], http.Client{Timeout: 6 * time.Second}
var instance, stop = make([]byte, 12), make(chan os.Signal, 1)

// Without UseNumber, numbers above 2^53 would be rounded.
func parseExactly(text []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into)
}

// A repeat commits nothing twice, so the request goes to one server after the other.
func send(receipt any, results []object, leave bool) (batch object) {
	for lateFailures := 0; ; servers = append(servers[1:], servers[0]) {
		body, _ := json.Marshal(object{"worker": os.Args[1], "instance": hex.EncodeToString(instance), "logs": []string{"orders"},
			"encoding": "json", "wait": 3, "receipt": receipt, "results": results, "leave": leave})
		request, err := http.NewRequest("POST", servers[0]+"/v1/groups/billing/work", bytes.NewReader(body))
		if err != nil {
			log.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		if user := os.Getenv("DISTLOG_USER"); user != "" {
			request.SetBasicAuth(user, os.Getenv("DISTLOG_PASSWORD"))
		}
		if response, err := client.Do(request); err != nil {
			log.Print(err)
		} else {
			text, _ := io.ReadAll(response.Body) // a part of it is not valid JSON
			response.Body.Close()
			if status := response.StatusCode; status == 200 && parseExactly(text, &batch) == nil {
				return batch
			} else if log.Printf("%s: %s", servers[0], text); status == 413 && len(results) > 0 {
				results = shrink(results)
			} else if status/100 == 4 && status != 429 {
				os.Exit(1)
			}
		}
		if lateFailures += len(stop); lateFailures > 20 {
			os.Exit(1) // its records move when its lease ends
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func main() {
	rand.Read(instance)
	signal.Notify(stop, syscall.SIGTERM)
	for batch, leave := send(nil, nil, false), false; !leave; {
		results := []object{}
		for _, note := range batch["notes"].([]any) {
			log.Print(note)
		}
		for _, record := range batch["records"].([]any) {
			results = append(results, bill(record.(object)))
		}
		leave = len(stop) > 0
		batch = send(batch["receipt"], results, leave)
	}
}

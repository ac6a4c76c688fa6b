// Turns orders into invoices, each once: go run worker.go NAME URL...
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

type object = map[string]any

func bill(record object) object {
	order, _ := record["value"].(object)
	if quantity, ok := order["quantity"].(float64); ok {
		invoice := object{"order": order["id"], "cents": 250 * quantity}
		return object{"id": record["id"], "outputs": []object{{"log": "invoices", "key": record["key"], "value": invoice}}}
	}
	return object{"id": record["id"], "reject": "the order has no quantity"}
}

var servers, client = os.Args[2:], http.Client{Timeout: 6 * time.Second}

// A repeat commits nothing twice, so the request goes to one server after the other.
func send(body []byte) (batch object) {
	for ; ; servers = append(servers[1:], servers[0]) {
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
			if status := response.StatusCode; status == 200 && json.Unmarshal(text, &batch) == nil {
				return batch
			} else if log.Printf("%s: %s", servers[0], text); status/100 == 4 && status != 429 {
				os.Exit(1)
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func main() {
	for request := (object{"worker": os.Args[1], "logs": []string{"orders"}, "wait": 3}); ; {
		body, _ := json.Marshal(request)
		batch, results := send(body), []object{}
		for _, note := range batch["notes"].([]any) {
			log.Print(note)
		}
		for _, record := range batch["records"].([]any) {
			results = append(results, bill(record.(object)))
		}
		request["receipt"], request["results"] = batch["receipt"], results
	}
}

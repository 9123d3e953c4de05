// Command application is the client workload for testing/kubernetes. With the token of its service account, it
// publishes, subscribes and consumes from a group, using three clients with default settings. GET :8080 returns a
// report for the time since the last request.
//
//	application HOST:PORT
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"net/http"
	"os"
	"sync"
	"time"

	"raftbroker.org/raftbroker"
)

const (
	clients           = 3
	subjectsPerClient = 2
	// An ordered queue needs a round trip per message, which is slow while starting nodes occupy the CPUs.
	betweenPublishes = 500 * time.Millisecond
	// patience is how long a report waits for previously acknowledged messages to be delivered.
	patience = time.Minute
	// Messages that take longer than slow are logged, which distinguishes a stall from a growing backlog.
	slow = 500 * time.Millisecond
)

type message struct {
	subject string
	id      int64
}

type report struct {
	Published int `json:"published"`
	// Maximum latencies in seconds, measured from the start of a publish until the response arrives, the subscriber
	// receives the message, and the first handler receives it.
	Publish  float64 `json:"publish"`
	Delivery float64 `json:"delivery"`
	Work     float64 `json:"work"`
	// Problems are failed calls, and messages that are lost, changed or out of order.
	Problems []string `json:"problems"`
}

// history holds the bodies of all messages so far. A body is the time at which its publish began.
type history struct {
	sync.Mutex
	acknowledged, delivered, worked map[message]string
	report                          report
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: application HOST:PORT")
	}
	h := &history{acknowledged: map[message]string{}, delivered: map[message]string{}, worked: map[message]string{}}
	for n := range clients {
		client := connect(os.Args[1])
		for m := range subjectsPerClient {
			subject := fmt.Sprintf("orders.%d", n*subjectsPerClient+m)
			go h.publish(client, subject)
			go h.subscribe(client, subject)
		}
		go h.work(client)
	}
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(answer).Encode(h.check(os.Args[1])); err != nil {
			log.Print(err)
		}
	})))
}

func connect(address string) *raftbroker.Client {
	authority, err := os.ReadFile("/broker/ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	client, err := raftbroker.NewWith(raftbroker.Config{
		Addresses: []string{address},
		TLS:       &tls.Config{RootCAs: trusted},
		Token: func(context.Context) (string, error) {
			token, err := os.ReadFile("/broker/token")
			return string(token), err
		},
		Observe: func(event raftbroker.Event) {
			if event.Err != nil {
				log.Println(event.Method, event.Duration, event.Err)
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func (h *history) publish(client *raftbroker.Client, subject string) {
	for range time.Tick(betweenPublishes) {
		body := time.Now().Format(time.RFC3339Nano)
		id, err := client.Publish(context.Background(), subject, []byte(body))
		if err != nil {
			h.fail("a publish on %s failed: %v", subject, err)
		} else if !h.record("acknowledged", h.acknowledged, message{subject, id}, body, &h.report.Publish) {
			h.fail("id %d of %s was given twice", id, subject)
		}
	}
}

func (h *history) subscribe(client *raftbroker.Client, subject string) {
	var last int64
	for m, err := range client.Subscribe(context.Background(), subject, raftbroker.FromEarliest()) {
		if err != nil {
			h.fail("the subscription of %s ended: %v", subject, err)
			return
		}
		if m.ID != last+1 {
			h.fail("the subscriber of %s got %d after %d", subject, m.ID, last)
		}
		last = m.ID
		h.record("delivered", h.delivered, message{subject, m.ID}, string(m.Body), &h.report.Delivery)
	}
}

func (h *history) work(client *raftbroker.Client) {
	err := client.Consume(context.Background(), "billing", func(_ context.Context, d raftbroker.Delivery) error {
		if d.ID > 1 && h.body(h.worked, message{d.Subject, d.ID - 1}) == "" {
			h.fail("a worker got %d of %s before the message in front of it", d.ID, d.Subject)
		}
		h.record("worked", h.worked, message{d.Subject, d.ID}, string(d.Body), &h.report.Work)
		return nil
	})
	h.fail("a worker ended: %v", err)
}

// record stores a message that has not been seen before, and updates longest with its age. It returns whether the
// message was new.
func (h *history) record(event string, seen map[message]string, m message, body string, longest *float64) bool {
	began, err := time.Parse(time.RFC3339Nano, body)
	if err != nil {
		h.fail("%v has the body %q", m, body)
	}
	h.Lock()
	defer h.Unlock()
	if _, known := seen[m]; known {
		return false
	}
	seen[m] = body
	age := time.Since(began)
	if age > slow {
		log.Printf("%s %d %s after %.1f s", m.subject, m.id, event, age.Seconds())
	}
	*longest = max(*longest, age.Seconds())
	return true
}

func (h *history) body(seen map[message]string, m message) string {
	h.Lock()
	defer h.Unlock()
	return seen[m]
}

func (h *history) fail(format string, arguments ...any) {
	log.Printf(format, arguments...)
	h.Lock()
	defer h.Unlock()
	h.report.Problems = append(h.report.Problems, fmt.Sprintf(format, arguments...))
}

// check verifies that every message acknowledged so far has reached the subscriber and a worker, and that a new client can still read it.
func (h *history) check(address string) report {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	h.Lock()
	acknowledged := maps.Clone(h.acknowledged)
	h.Unlock()

	stored := h.readAgain(ctx, address, acknowledged)
	for who, seen := range map[string]map[message]string{"the subscriber": h.delivered, "a worker": h.worked, "a new client": stored} {
		for m, body := range acknowledged {
			for h.body(seen, m) == "" && ctx.Err() == nil {
				time.Sleep(betweenPublishes) // the message may still be in flight
			}
			if got := h.body(seen, m); got != body {
				h.fail("%s got %q instead of %q for %v", who, got, body, m)
				break
			}
		}
	}

	h.Lock()
	defer h.Unlock()
	finished := h.report
	finished.Published = len(acknowledged)
	h.report = report{}
	return finished
}

func (h *history) readAgain(ctx context.Context, address string, acknowledged map[message]string) map[message]string {
	client := connect(address)
	defer client.Close()
	last := map[string]int64{}
	for m := range acknowledged {
		last[m.subject] = max(last[m.subject], m.id)
	}
	stored := map[message]string{}
	for subject, id := range last {
		for m, err := range client.Subscribe(ctx, subject, raftbroker.FromEarliest()) {
			if err != nil {
				h.fail("a new client could not read %s: %v", subject, err)
				break
			}
			stored[message{subject, m.ID}] = string(m.Body)
			if m.ID >= id {
				break
			}
		}
	}
	return stored
}

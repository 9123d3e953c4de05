// Driver exposes the client to the tests. The ClientDriver test class defines the commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftbroker.org/raftbroker"
	"raftbroker.org/raftbroker/contract"
)

type traceKey struct{}

type driver struct {
	ctx         context.Context
	client      *raftbroker.Client
	tracked     *raftbroker.Publisher
	unsubscribe context.CancelFunc
	subscriber  sync.WaitGroup
	released    atomic.Bool
	freed       chan struct{}
	received    []raftbroker.ReceivedMessage
}

func main() {
	d := driver{ctx: context.Background(), freed: make(chan struct{}, 1)}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 8<<20)
	for lines.Scan() {
		words := strings.Split(lines.Text(), " ")
		if answer, err := d.run(words[0], words[1], words[2:]); err != nil {
			fmt.Println("answer error", raftbroker.ReasonOf(err), err)
		} else {
			fmt.Println("answer", answer)
		}
	}
}

func (d *driver) run(command, subject string, rest []string) (any, error) {
	switch command {
	case "connect":
		return "ok", d.connect(subject, millis(rest[0]), rest[1])
	case "close":
		return "ok", d.client.Close()
	case "trace":
		d.ctx = context.WithValue(d.ctx, traceKey{}, subject)
		return "ok", nil
	case "publish":
		return d.client.Publish(d.ctx, subject, []byte(rest[0]), raftbroker.WithIdempotencyKey(rest[1]), raftbroker.WithExpiration(millis(rest[2])))
	case "cancel":
		ctx, cancel := context.WithCancel(d.ctx)
		time.AfterFunc(100*time.Millisecond, cancel)
		_, err := d.client.Publish(ctx, subject, nil)
		return errors.Is(err, context.Canceled), nil
	case "stream":
		return d.stream(subject, number(rest[0]))
	case "pipe":
		publisher := d.client.NewPublisher()
		defer publisher.Close()
		return publisher.Publish(d.ctx, subject, []byte(rest[0])).ID(d.ctx)
	case "forget":
		publisher := d.client.NewPublisher()
		for range number(rest[0]) {
			publisher.Publish(d.ctx, subject, nil)
		}
		flush := func() error { return publisher.Flush(d.ctx) }
		return "ok", map[string]func() error{"flush": flush, "close": publisher.Close, "client": d.client.Close}[rest[1]]()
	case "track":
		body := rest[0] + strings.Repeat(" ", int(number(rest[1])))
		go track(subject, rest[0], d.tracked.Publish(d.ctx, subject, []byte(body)))
		return "ok", nil
	case "fire":
		publisher := d.client.NewPublisher() // Client.Publish blocks, and goroutines have no order
		for i := range number(rest[0]) {
			publisher.Publish(d.ctx, subject, fmt.Append(nil, i+1))
		}
		return "ok", nil
	case "start":
		ctx, client, body := d.ctx, d.client, make([]byte, number(rest[1]))
		for range number(rest[0]) {
			go func() {
				_, err := client.Publish(ctx, subject, body)
				fmt.Println("finished", subject, err == nil)
			}()
		}
		return "ok", nil
	case "awkward":
		return "ok", d.awkward(subject)
	case "fetch":
		message, err := d.client.Fetch(d.ctx, subject, number(rest[0]))
		return fmt.Sprint(message.ID, " ", string(message.Body), " ", message.Headers["traceparent"]), err
	case "subscribe":
		d.subscribe(subject, number(rest[0]))
		return "ok", nil
	case "unsubscribe":
		d.unsubscribe()
		d.subscriber.Wait()
		return "ok", nil
	case "broadcast":
		reach, err := d.client.Broadcast(d.ctx, subject, []byte(rest[0]))
		return reach.Subscriptions, err
	case "reserve":
		return d.client.Reserve(d.ctx, subject, int32(number(rest[0])))
	case "create":
		return described(d.client.Subjects().Create(d.ctx, subject, &raftbroker.SubjectSettings{MaxMessages: new(number(rest[0]))}))
	case "update":
		return described(d.client.Subjects().Update(d.ctx, subject, &raftbroker.SubjectSettings{MaxMessages: new(number(rest[0]))}))
	case "describe":
		return described(d.client.Subjects().Describe(d.ctx, subject))
	case "list":
		return d.list(subject)
	case "purge":
		return d.client.Subjects().Purge(d.ctx, subject, number(rest[0]))
	case "delete":
		return d.client.Subjects().Delete(d.ctx, subject)
	case "append":
		return d.append(subject, rest[0], rest[1], rest[2])
	case "mix":
		return d.mix(subject, int(number(rest[0])), int(number(rest[1])))
	case "read":
		return d.read(subject, number(rest[0]))
	case "last":
		message, found, err := d.client.Last(d.ctx, subject)
		if !found {
			return "none", err
		}
		return fmt.Sprint(message.ID, " ", string(message.Body)), err
	case "head":
		head, err := d.client.Head(d.ctx, subject)
		return fmt.Sprint(head.LastID), err
	case "skim":
		var end int64
		ids, err := d.read(subject, 1, raftbroker.SkipRemoved(), raftbroker.OnEnd(func(id int64) { end = id }))
		return strings.TrimPrefix(fmt.Sprint(ids, ",end ", end), ","), err
	case "conditional":
		return d.conditional(subject, raftbroker.WithExpectedLastID(number(rest[0])), raftbroker.WithDeliverAfter(millis(rest[1])))
	case "resume":
		first := d.first(subject, raftbroker.FromEarliest())
		return first.Subject + " " + d.first(subject, raftbroker.FromPosition(first.Position)).Subject, nil
	case "group":
		group, err := d.client.Groups().Create(d.ctx, subject, &raftbroker.GroupSettings{Subjects: rest}, nil)
		return group.GetName(), err
	case "backlog":
		group, err := d.client.Groups().Describe(d.ctx, subject)
		return group.GetBacklog(), err
	case "ungroup":
		return "ok", d.client.Groups().Delete(d.ctx, subject)
	case "consume":
		return "ok", d.consume(subject, int(number(rest[0])), millis(rest[1]), millis(rest[2]))
	case "receive":
		return d.receive(subject, int(number(rest[0])), millis(rest[1]), millis(rest[2]))
	case "settle":
		return "ok", d.settle(d.received[number(subject)], rest[0])
	case "inspect":
		return d.inspect(subject, rest[0]), nil
	case "repair":
		return d.repair(subject, rest[0]), nil
	case "retain":
		return d.retain(subject), nil
	}
	panic("no command " + command)
}

func (d *driver) connect(addresses string, timeout time.Duration, secrets string) error {
	d.ctx = context.Background()
	config := raftbroker.Config{
		Addresses: strings.Split(addresses, ","),
		Timeout:   timeout,
		Inject: func(ctx context.Context, headers map[string]string) {
			if trace, ok := ctx.Value(traceKey{}).(string); ok {
				headers["traceparent"] = trace
			}
		},
		Observe: func(e raftbroker.Event) {
			fmt.Println("event", e.Method, e.Node, e.Count, e.Duration > 0, e.Err == nil)
		},
	}
	if secrets != "" {
		config.TLSFiles = raftbroker.TLSFiles{CA: secrets + "/ca.crt", Certificate: secrets + "/tls.crt", Key: secrets + "/tls.key"}
	}
	if _, err := os.Stat(secrets + "/token"); err == nil {
		config.Token = func(context.Context) (string, error) {
			token, err := os.ReadFile(secrets + "/token")
			return string(token), err
		}
	}
	client, err := raftbroker.NewWith(config)
	if err == nil {
		d.client, d.tracked = client, client.NewPublisher()
	}
	return err
}

func (d *driver) stream(subject string, count int64) (string, error) {
	publisher := d.client.NewPublisher()
	var messages []*raftbroker.Pending
	for i := range count {
		messages = append(messages, publisher.Publish(d.ctx, subject, fmt.Append(nil, i+1)))
	}
	publisher.Close()
	var ids []string
	for _, message := range messages {
		id, err := message.ID(d.ctx)
		if err != nil {
			return "", err
		}
		ids = append(ids, fmt.Sprint(id))
	}
	return strings.Join(ids, ","), nil
}

func (d *driver) awkward(subject string) error {
	if _, err := d.client.Publish(d.ctx, subject, nil, raftbroker.WithIdempotencyKey("\xff")); err == nil {
		return errors.New("accepted a key that is not UTF-8")
	}
	publisher := d.client.NewPublisher()
	defer publisher.Close()
	body, headers := []byte("abcd"), map[string]string{"h": "v"}
	message := publisher.Publish(d.ctx, subject, body, raftbroker.WithHeaders(headers))
	clear(body)
	clear(headers)
	_, err := message.ID(d.ctx)
	return err
}

func (d *driver) subscribe(subject string, from int64) {
	start := raftbroker.FromNow()
	if from > 0 {
		start = raftbroker.FromID(from)
	}
	var ctx context.Context
	ctx, d.unsubscribe = context.WithCancel(d.ctx)
	options := []raftbroker.SubscribeOption{raftbroker.OnProgress(func(head int64) { fmt.Println("progress", head) })}
	options = append(options, raftbroker.OnCaughtUp(func() { fmt.Println("caught-up", subject) }))
	if strings.HasPrefix(subject, "handled.") {
		options = append(options, raftbroker.OnRollback(func(point time.Time) { fmt.Println("rollback", subject, point.UnixMilli()) }))
	}
	messages := d.client.Subscribe(ctx, subject, start, options...)
	d.subscriber.Go(func() {
		for message, err := range messages {
			if err == nil {
				fmt.Println("received", message.ID, string(message.Body))
			} else if !errors.Is(err, context.Canceled) {
				fmt.Println("ended error", raftbroker.ReasonOf(err), err)
			}
		}
	})
}

func (d *driver) append(subject, bodies, key, lastID string) (any, error) {
	var messages []raftbroker.AppendMessage
	for text := range strings.SplitSeq(bodies, ",") {
		body, value, hasHeader := strings.Cut(text, "=")
		message := raftbroker.AppendMessage{Body: []byte(body)}
		if hasHeader {
			message.Headers = map[string]string{"h": value}
		}
		messages = append(messages, message)
	}
	options := []raftbroker.PublishOption{raftbroker.WithIdempotencyKey(key)}
	if lastID != "" {
		options = append(options, raftbroker.WithExpectedLastID(number(lastID)))
	}
	id, err := d.client.Append(d.ctx, subject, messages, options...)
	if last, isConflict := raftbroker.LastIDOf(err); isConflict {
		return fmt.Sprint("conflict ", last), nil
	}
	return id, err
}

func (d *driver) mix(subject string, rounds, size int) (id int64, err error) {
	for first := 1; first < rounds*(size+1) && err == nil; first += size + 1 {
		messages := make([]raftbroker.AppendMessage, size)
		for i := range messages {
			messages[i].Body = fmt.Append(nil, first+i)
		}
		if id, err = d.client.Append(d.ctx, subject, messages); err == nil {
			_, err = d.client.Publish(d.ctx, subject, fmt.Append(nil, first+size))
		}
	}
	return id, err
}

func (d *driver) read(subject string, from int64, options ...raftbroker.SubscribeOption) (string, error) {
	start := raftbroker.FromEarliest()
	if from > 0 {
		start = raftbroker.FromID(from)
	}
	var ids []string
	for message, err := range d.client.Read(d.ctx, subject, start, options...) {
		if err != nil {
			return "", err
		}
		ids = append(ids, fmt.Sprint(message.ID))
	}
	return strings.Join(ids, ","), nil
}

func (d *driver) conditional(subject string, options ...raftbroker.PublishOption) (string, error) {
	id, err := d.client.Publish(d.ctx, subject, nil, options...)
	if err != nil {
		return "", err
	}
	message := must(d.client.Fetch(d.ctx, subject, id))
	publisher := d.client.NewPublisher()
	defer publisher.Close()
	_, err = publisher.Publish(d.ctx, subject, nil, options...).ID(d.ctx)
	head, _ := raftbroker.LastIDOf(err)
	return fmt.Sprint(message.DeliverAt.Sub(message.PublishedAt).Milliseconds(), head), nil
}

func (d *driver) first(subject string, start raftbroker.Start) raftbroker.Message {
	for message, err := range d.client.Subscribe(d.ctx, subject, start) {
		return must(message, err)
	}
	panic("the subscription ended without an error")
}

func (d *driver) receive(group string, most int, wait, lease time.Duration) (_ string, err error) {
	d.received, err = d.client.Receive(d.ctx, group, most, wait, raftbroker.WithLease(lease))
	var texts []string
	for _, m := range d.received {
		texts = append(texts, fmt.Sprintf("%d %s %d%s", m.ID, m.Body, m.Attempt, m.LastFailure))
	}
	return strings.Join(texts, ","), err
}

func (d *driver) settle(m raftbroker.ReceivedMessage, action string) error {
	switch action {
	case "ack":
		return m.Ack(d.ctx)
	case "retry":
		return m.Retry(d.ctx, time.Millisecond, errors.New("later"))
	case "release":
		return m.Release(d.ctx, 0)
	case "extend":
		return m.Extend(d.ctx, time.Minute)
	}
	return m.DeadLetter(d.ctx, errors.New("hopeless"))
}

func (d *driver) inspect(group, subject string) string {
	groups := d.client.Groups()
	listed, inFlight, failures := false, int64(0), ""
	for found, err := range groups.List(d.ctx) {
		listed = listed || must(found, err).Name == group
	}
	for _, worker := range must(groups.Workers(d.ctx, group)) {
		inFlight += worker.InFlight
	}
	for retry, err := range groups.Retries(d.ctx, group) {
		failures += must(retry, err).LastFailure
	}
	return fmt.Sprintf("%t %d %s %d", listed, inFlight, failures, must(groups.Positions(d.ctx, subject))[0].NextId)
}

func (d *driver) repair(group, subject string) string {
	groups := d.client.Groups()
	paused := must(groups.Pause(d.ctx, group)).Settings.GetPaused()
	attempts := must(groups.Update(d.ctx, group, &raftbroker.GroupSettings{MaxAttempts: new(int32(7))})).Settings.GetMaxAttempts()
	var ids []string
	for letter, err := range groups.DeadLetters(d.ctx, group) {
		ids = append(ids, fmt.Sprint(must(letter, err).Id))
	}
	body := must(groups.ReadDeadLetter(d.ctx, group, subject, 1)).Body
	resent := must(groups.ResendDeadLetter(d.ctx, group, subject, 1))
	must(0, groups.DropDeadLetter(d.ctx, group, subject, 2))
	must(groups.Seek(d.ctx, group, &raftbroker.GroupStart{Start: &contract.GroupStart_Now{Now: true}}))
	must(groups.SeekSubject(d.ctx, group, subject, 2))
	return fmt.Sprintf("%t %d %s %s %d %t", paused, attempts, strings.Join(ids, ","), string(body), resent, must(groups.Resume(d.ctx, group)).Settings.GetPaused())
}

func (d *driver) retain(pattern string) string {
	retention := d.client.Retention()
	policy := &raftbroker.RetentionPolicy{Subjects: pattern, Limits: &raftbroker.SubjectSettings{MaxMessages: new(int64(1))}}
	removed := must(retention.DryRun(d.ctx, policy)).RemovedMessages
	before := len(must(retention.List(d.ctx)))
	must(0, retention.Set(d.ctx, policy))
	added := len(must(retention.List(d.ctx))) - before
	must(0, retention.Delete(d.ctx, pattern))
	return fmt.Sprint(removed, added, len(must(retention.List(d.ctx)))-before)
}

func (d *driver) consume(group string, concurrency int, drainTimeout, handlerTimeout time.Duration) error {
	ctx, stop := signal.NotifyContext(d.ctx, syscall.SIGTERM)
	defer stop()
	idle := func(status *raftbroker.GroupStatus) { fmt.Println("idle", int(status.GetIdleBecause())) }
	return d.client.Consume(ctx, group, func(ctx context.Context, m raftbroker.Delivery) error {
		fmt.Println("handling", m.Subject, m.ID, m.Attempt, m.LastFailure)
		switch body := string(m.Body); {
		case body == "fail" && m.Attempt == 2:
			panic("boom")
		case body == "fail":
			return errors.New("boom")
		case body == "choose" && m.Attempt > 1:
			return raftbroker.DeadLetter(errors.New("hopeless"))
		case body == "choose" && d.released.Swap(true):
			return raftbroker.RetryAfter(time.Millisecond, errors.New("later"))
		case body == "choose":
			return raftbroker.Release(0)
		case body == "hold":
			d.first(group, raftbroker.FromEarliest())
		case body == "close":
			go d.client.Close()
			for range d.client.Subscribe(ctx, group, raftbroker.FromEarliest()) {
				break
			}
		case body == "hang" && m.Attempt == 1:
			<-ctx.Done()
		case body == "stuck":
			<-ctx.Done()
			fmt.Println("stopped", errors.Is(context.Cause(ctx), raftbroker.ErrLeaseLost))
			<-d.freed
			return nil
		case body == "forever":
			select {}
		case body == "forward":
			if trace, ok := m.Headers["traceparent"]; ok {
				ctx = context.WithValue(ctx, traceKey{}, trace)
			}
			must(d.client.Publish(ctx, group, []byte("forwarded")))
		case body == "free":
			d.freed <- struct{}{}
		}
		return ctx.Err()
	}, raftbroker.Concurrency(concurrency), raftbroker.DrainTimeout(drainTimeout), raftbroker.HandlerTimeout(handlerTimeout), raftbroker.OnStatus(idle))
}

func (d *driver) list(prefix string) (string, error) {
	var names []string
	for subject, err := range d.client.Subjects().List(d.ctx, prefix) {
		if err != nil {
			return "", err
		}
		names = append(names, subject.GetSubject())
	}
	return strings.Join(names, ","), nil
}

func track(subject, tag string, message *raftbroker.Pending) {
	if _, err := message.ID(context.Background()); err == nil {
		fmt.Println("tracked", subject, tag, "stored")
	} else if err.(*raftbroker.Error).MayHaveHappened() {
		fmt.Println("tracked", subject, tag, "unknown", err)
	} else {
		fmt.Println("tracked", subject, tag, "rejected", err)
	}
}

func described(subject *raftbroker.SubjectDescription, err error) (string, error) {
	return fmt.Sprint(subject.GetLastId(), subject.GetSettings().GetMaxMessages()), err
}

func number(text string) int64 { return must(strconv.ParseInt(text, 10, 64)) }

func millis(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

package raftbroker

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"
	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"

	"raftbroker.org/raftbroker/contract"
)

func TestSharedScenarios(t *testing.T) {
	text, err := os.ReadFile("../publisher-scenarios.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, scenario := range strings.Split(strings.TrimSpace(string(text)), "\n\n")[1:] {
		lines := strings.Split(scenario, "\n")
		header := strings.Fields(lines[0])
		run := &scenarioRun{nodes: int(number(header[1])), lines: []string{lines[0]}, messages: map[string]*outgoing{}}
		run.sender = newSender(run, number(header[2]))
		for _, line := range lines[1:] {
			if words := strings.Fields(line); words[0] != ">" {
				run.lines = append(run.lines, line)
				run.apply(words[0], words[1:])
			}
		}
		if got := strings.Join(run.lines, "\n"); got != scenario {
			t.Errorf("got:\n%s\nwant:\n%s", got, scenario)
		}
	}
}

func number(text string) int64 {
	value, _ := strconv.ParseInt(text, 10, 64) // 0 for an error
	return value
}

func failureOf(text string) *Error {
	parts := strings.Split(text, "/")
	return &Error{Code: codes.Code(code.Code_value[parts[0]]), Reason: parts[1], RetryAfter: time.Duration(number(parts[2])) * time.Millisecond}
}

type scenarioRun struct {
	sender    *sender
	nodes     int
	isUnknown bool
	now       int64
	ids       uint64
	lines     []string
	messages  map[string]*outgoing
}

func (r *scenarioRun) log(format string, values ...any) {
	r.lines = append(r.lines, fmt.Sprintf("> %d ", r.now)+fmt.Sprintf(format, values...))
}

func (r *scenarioRun) apply(event string, words []string) {
	switch event {
	case "unknown":
		r.isUnknown = true
	case "publish", "call":
		r.add(words[0], number(words[len(words)-1]), event == "publish")
	case "abort":
		r.sender.fail(r.messages[words[0]], failureOf("ABORTED//0"))
	case "accept":
		r.sender.onAccepted()
		fallthrough
	case "connect":
		r.sender.onConnected()
	case "respond":
		r.sender.onResponse(r.now, responseOf(words))
	case "break":
		r.sender.onBroken(r.now, failureOf(words[0]))
	case "wait":
		for range number(words[0]) / tick {
			r.now += tick
			r.advance()
		}
	}
	r.advance()
}

func (r *scenarioRun) add(name string, bytes int64, isStreamed bool) {
	message := &outgoing{request: &contract.PublishRequest{IdempotencyKey: name}, subject: name[:1], bytes: max(bytes, minBytes)}
	message.isStreamed, message.callDeadline = isStreamed, never
	message.onFinished = func(id int64, failure *Error) {
		if failure == nil {
			r.log("%s is %d", name, id)
		} else if failure.MayHaveHappened() {
			r.log("%s fails with %s in doubt", name, code.Code(failure.Code))
		} else {
			r.log("%s fails with %s", name, code.Code(failure.Code))
		}
	}
	r.messages[name] = message
	r.sender.add(r.now, message)
}

func responseOf(words []string) *contract.PublishStreamResponse {
	response := &contract.PublishStreamResponse{}
	for _, word := range words {
		switch sequence, outcome, _ := strings.Cut(word, "="); {
		case word == "throttled":
			response.Throttled = true
		case word == "leader":
			response.Leader = "other"
		case number(outcome) > 0:
			response.Results = append(response.Results, &contract.PublishResult{Sequence: number(sequence), Id: number(outcome)})
		default:
			response.Results = append(response.Results, &contract.PublishResult{Sequence: number(sequence), Error: &spb.Status{Message: outcome}})
		}
	}
	return response
}

func (r *scenarioRun) advance() {
	r.sender.advance(r.now)
	for frame := r.sender.nextFrame(r.now); frame != nil; frame = r.sender.nextFrame(r.now) {
		text := "send"
		for _, message := range frame.Messages {
			text += " " + message.IdempotencyKey
		}
		for _, subject := range frame.ResumedSubjects {
			text += " resume=" + subject
		}
		if frame.Publisher != nil {
			text += fmt.Sprintf(" publisher=%d.%d", frame.Publisher.Id, frame.Publisher.Epoch)
		}
		if frame.MaxWaitMillis < math.MaxInt32 {
			text += fmt.Sprintf(" wait=%d", frame.MaxWaitMillis)
		}
		r.log("%s", text)
	}
}

func (r *scenarioRun) open()                                    { r.log("open") }
func (r *scenarioRun) close()                                   { r.log("close") }
func (r *scenarioRun) report(failure *Error)                    { r.log("report %s", code.Code(failure.Code)) }
func (r *scenarioRun) follow(string) bool                       { r.log("follow"); return true }
func (r *scenarioRun) failOver()                                { r.log("fail over") }
func (r *scenarioRun) decode(rejection *spb.Status) *Error      { return failureOf(rejection.Message) }
func (r *scenarioRun) localError(c codes.Code, _ string) *Error { return &Error{Code: c} }
func (r *scenarioRun) nodeCount() int                           { return r.nodes }
func (r *scenarioRun) hasResponded() bool                       { return !r.isUnknown }
func (r *scenarioRun) newPublisherID() uint64                   { r.ids += 64; return r.ids } // without jitter

// The same as node.cpp, for a client of NATS:
//
//	nats_client SERVER
//
// A type is a stream of three copies, which `stream TYPE` makes; its subjects lie below.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const subjects = 256

var padding = strings.Repeat("x", 100)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func say(what any) {
	line, err := json.Marshal(what)
	check(err)
	fmt.Println(string(line))
}

// Its number and its time come first in its data.
func event(kind string, number int) *nats.Msg {
	data := fmt.Sprintf("%d %d %s", number, time.Now().UnixNano(), padding)
	return &nats.Msg{Subject: fmt.Sprintf("%s.%d", kind, number%subjects), Data: []byte(data)}
}

func told(message jetstream.Msg) (number int, took time.Duration) {
	var published int64
	_, err := fmt.Sscan(string(message.Data()), &number, &published)
	check(err)
	return number, time.Since(time.Unix(0, published))
}

func connect(server string, inFlight int) jetstream.JetStream {
	connection, err := nats.Connect(server)
	check(err)
	stream, err := jetstream.New(connection, jetstream.WithPublishAsyncMaxPending(inFlight),
		jetstream.WithPublishAsyncErrHandler(
			func(_ jetstream.JetStream, _ *nats.Msg, err error) { log.Fatal(err) }))
	check(err)
	return stream
}

func makeStream(server string, kind string) {
	wanted := jetstream.StreamConfig{
		Name: kind, Subjects: []string{kind + ".*"}, Replicas: 3, Storage: jetstream.FileStorage}
	_, err := connect(server, 1).CreateStream(context.Background(), wanted)
	for tries := 0; err != nil && tries < 100; tries++ { // the servers may have no leader yet
		time.Sleep(100 * time.Millisecond)
		_, err = connect(server, 1).CreateStream(context.Background(), wanted)
	}
	check(err)
	say(struct{}{})
}

// Waits while so many are in flight.
func publish(server string, kind string, events int, inFlight int) {
	stream := connect(server, inFlight)
	start := time.Now()
	for number := range events {
		_, err := stream.PublishMsgAsync(event(kind, number),
			jetstream.WithStallWait(time.Minute))
		check(err)
	}
	<-stream.PublishAsyncComplete()
	say(map[string]float64{"seconds": time.Since(start).Seconds()})
}

func pace(server string, kind string, events int, perSecond int) {
	stream := connect(server, events)
	start := time.Now()
	for number := range events {
		due := time.Duration(number) * time.Second / time.Duration(perSecond)
		time.Sleep(time.Until(start.Add(due)))
		_, err := stream.PublishMsgAsync(event(kind, number))
		check(err)
	}
	<-stream.PublishAsyncComplete()
	say(struct{}{})
}

func hear(server string, kind string, events int) {
	consumer, err := connect(server, 1).OrderedConsumer(
		context.Background(), kind, jetstream.OrderedConsumerConfig{})
	check(err)
	times := make(chan time.Duration, events)
	consuming, err := consumer.Consume(func(message jetstream.Msg) {
		_, took := told(message)
		times <- took
	})
	check(err)
	defer consuming.Stop()
	say(struct{}{})
	took := make([]float64, events)
	for i := range took {
		took[i] = float64(<-times) / 1e6
	}
	slices.Sort(took)
	at := func(part float64) float64 { return took[int(part*float64(events-1))] }
	say(map[string]float64{"p50_ms": at(0.5), "p99_ms": at(0.99)})
}

// The members of a group in this program.
type members struct {
	lock      sync.Mutex
	diesAfter int
	done      int
	longest   time.Duration
	handled   []int // and not told yet
}

func (all *members) take(message jetstream.Msg) {
	number, took := told(message)
	all.lock.Lock()
	all.done++
	all.longest = max(all.longest, took)
	all.handled = append(all.handled, number)
	dies := all.diesAfter > 0 && all.done > all.diesAfter
	all.lock.Unlock()
	if dies {
		all.tell()
		check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
		select {}
	}
	check(message.Ack())
}

func (all *members) tell() {
	all.lock.Lock()
	defer all.lock.Unlock()
	if len(all.handled) == 0 {
		return
	}
	say(map[string]any{"at": time.Now().UnixNano(), "events": all.handled,
		"longest_ms": float64(all.longest) / 1e6})
	all.handled, all.longest = nil, 0
}

func serve(server string, group string, kind string, count int, diesAfter int, input *bufio.Scanner) {
	all := &members{diesAfter: diesAfter}
	config := jetstream.ConsumerConfig{Durable: group, AckPolicy: jetstream.AckExplicitPolicy}
	if kind == "killed" {
		config.AckWait = time.Second // the default of 30 s would measure only that setting
	}
	for range count {
		consumer, err := connect(server, 1).CreateOrUpdateConsumer(
			context.Background(), kind, config)
		check(err)
		consuming, err := consumer.Consume(all.take)
		check(err)
		defer consuming.Stop()
	}
	say(struct{}{})
	ended := make(chan bool)
	go func() {
		input.Scan()
		close(ended)
	}()
	for {
		select {
		case <-ended:
			say(struct{}{})
			return
		case <-time.After(20 * time.Millisecond):
			all.tell()
		}
	}
}

func main() {
	server := os.Args[1]
	say(struct{}{})
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		var command, first, second string
		var numbers [3]int
		words := strings.Fields(input.Text())
		command, first = words[0], words[1]
		if command == "serve" {
			second, words = words[2], words[1:]
		}
		for i, word := range words[2:] {
			_, err := fmt.Sscan(word, &numbers[i])
			check(err)
		}
		switch command {
		case "stream":
			makeStream(server, first)
		case "publish":
			publish(server, first, numbers[0], numbers[1])
		case "pace":
			pace(server, first, numbers[0], numbers[1])
		case "hear":
			hear(server, first, numbers[0])
		case "serve":
			serve(server, first, second, numbers[0], numbers[2], input)
		}
	}
}

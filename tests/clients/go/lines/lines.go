// Package lines is what the Go clients of the matrix share: commands come as lines, a method obeys each.
// docs/development/testing.md says what the lines mean.
package lines

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const keys = 24

// Patience is how long one call may take.
const Patience = 30 * time.Second

// ErrNone is the answer of a client that has no such call.
var ErrNone = errors.New("no such call")

// Client is one library. Consume returns what reads for a moment, or nil if the library reads by itself.
type Client interface {
	Create(topic string, partitions, replicas int) error
	Produce(topic, codec string, records []Record) error
	Consume(group, topic string) (read func(), err error)
	Leave() error
	Seek(topic string, partition int, ms int64) (int64, error)
	Delete(topic string, partition int, offset int64) (int64, error)
	Describe(topic, group string) (string, error)
}

// Record is one to write; its header is called "first".
type Record struct{ Key, Value, First []byte }

// Got tells of a record that was read.
func Got(partition int, offset int64, at time.Time, key, value, first []byte) {
	fmt.Println("got", partition, offset, at.UnixMilli(), string(key), string(value), string(first))
}

// Committed tells of a position that the broker has confirmed.
func Committed(partition int, offset int64) { fmt.Println("committed", partition, offset) }

func records(first, count int) []Record {
	out := make([]Record, count)
	for i := range out {
		n := first + i
		out[i] = Record{[]byte(fmt.Sprint("k", n%keys)), []byte(fmt.Sprint("v", n)), []byte(strconv.Itoa(first))}
	}
	return out
}

// Serve obeys until the commands end.
func Serve(open func(bootstrap []string) Client) {
	client := open(strings.Split(os.Args[1], ","))
	commands := make(chan string)
	go func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			commands <- in.Text()
		}
		close(commands)
	}()
	var read func()
	for {
		var line string
		more := true
		if read == nil {
			line, more = <-commands
		} else {
			select {
			case line, more = <-commands:
			default:
				read()
				continue
			}
		}
		if !more {
			return
		}
		answer, err := obey(client, strings.Fields(line), &read)
		switch {
		case errors.Is(err, ErrNone):
			fmt.Println("no")
		case err != nil:
			fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", " "))
		default:
			fmt.Println("ok", answer)
		}
	}
}

func obey(c Client, words []string, read *func()) (answer any, err error) {
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(words[i], 10, 64)
		return n
	}
	answer = ""
	switch words[0] {
	case "create":
		err = c.Create(words[1], int(number(2)), int(number(3)))
	case "produce":
		err = c.Produce(words[1], words[2], records(int(number(3)), int(number(4))))
	case "consume":
		*read, err = c.Consume(words[1], words[2])
	case "leave":
		*read = nil
		err = c.Leave()
	case "seek":
		answer, err = c.Seek(words[1], int(number(2)), number(3))
	case "delete":
		answer, err = c.Delete(words[1], int(number(2)), number(3))
	case "describe":
		answer, err = c.Describe(words[1], words[2])
	default:
		err = ErrNone
	}
	return answer, err
}

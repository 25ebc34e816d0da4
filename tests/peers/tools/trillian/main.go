// The Trillian of a Rekor v1, in memory.
//
//	trillian serve ADDRESS
//	trillian fill ADDRESS TREE FIRST COUNT
//
// The second command queues entries of other users, which are numbered from FIRST on. That is much faster than
// signing each entry and sending it to Rekor.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"sync"

	"github.com/google/trillian"

	"quorate.dev/tests/peers/tools/memorylog"
)

const concurrentRequests = 64

func main() {
	err := errors.New("usage: trillian serve ADDRESS | fill ADDRESS TREE FIRST COUNT")
	switch arguments := os.Args[1:]; {
	case len(arguments) == 2 && arguments[0] == "serve":
		err = serve(arguments[1])
	case len(arguments) == 5 && arguments[0] == "fill":
		err = fill(arguments[1], number(arguments[2]), number(arguments[3]), number(arguments[4]))
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println("listening")
	return memorylog.Serve(listener)
}

func fill(address string, tree, first, count int64) error {
	connection, err := memorylog.Connect(address)
	if err != nil {
		return err
	}
	client := trillian.NewTrillianLogClient(connection)

	var workers sync.WaitGroup
	failures := make([]error, concurrentRequests)
	for worker := range int64(concurrentRequests) {
		workers.Go(func() {
			for at := first + worker; at < first+count && failures[worker] == nil; at += concurrentRequests {
				leaf := &trillian.LogLeaf{LeafValue: fmt.Appendf(nil, `{"kind":"of another","number":%d}`, at)}
				request := &trillian.QueueLeafRequest{LogId: tree, Leaf: leaf}
				_, failures[worker] = client.QueueLeaf(context.Background(), request)
			}
		})
	}
	workers.Wait()
	return errors.Join(failures...)
}

func number(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	return value
}

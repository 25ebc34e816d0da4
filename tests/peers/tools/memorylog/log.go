// Package memorylog runs the log server of Trillian and its sequencer in one process, without a database.
// This storage detects no duplicates.
package memorylog

import (
	"context"
	"net"
	"time"

	"github.com/google/trillian"
	"github.com/google/trillian/extension"
	sequencer "github.com/google/trillian/log"
	"github.com/google/trillian/monitoring"
	"github.com/google/trillian/quota"
	"github.com/google/trillian/server"
	"github.com/google/trillian/server/admin"
	"github.com/google/trillian/storage"
	"github.com/google/trillian/storage/memory"
	"github.com/google/trillian/util/clock"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
)

// Serve answers the log API and the admin API until the listener fails.
func Serve(listener net.Listener) error {
	trees := memory.NewTreeStorage()
	registry := extension.Registry{
		AdminStorage: memory.NewAdminStorage(trees),
		LogStorage:   copyingStorage{memory.NewLogStorage(trees, monitoring.InertMetricFactory{})},
		QuotaManager: quota.Noop(),
	}
	go sequencer.NewOperationManager(sequencer.OperationInfo{
		Registry:    registry,
		BatchSize:   5000,
		NumWorkers:  1,
		RunInterval: 100 * time.Millisecond,
		TimeSource:  clock.System,
	}, sequencer.NewSequencerManager(registry, 0)).OperationLoop(context.Background())

	service := grpc.NewServer()
	trillian.RegisterTrillianAdminServer(service, admin.New(registry, nil))
	trillian.RegisterTrillianLogServer(service, server.NewTrillianLogRPCServer(registry, clock.System))
	return service.Serve(listener)
}

// copyingStorage queues copies of leaves. Otherwise the sequencer changes a leaf while gRPC encodes it for the response,
// and the request fails.
type copyingStorage struct{ storage.LogStorage }

func (s copyingStorage) QueueLeaves(
	ctx context.Context, tree *trillian.Tree, leaves []*trillian.LogLeaf, now time.Time,
) ([]*trillian.QueuedLogLeaf, error) {
	var copies []*trillian.LogLeaf
	var queued []*trillian.QueuedLogLeaf
	for _, leaf := range leaves {
		copies = append(copies, proto.CloneOf(leaf))
		queued = append(queued, &trillian.QueuedLogLeaf{Leaf: leaf})
	}
	if _, err := s.LogStorage.QueueLeaves(ctx, tree, copies, now); err != nil {
		return nil, err
	}
	return queued, nil
}

// Connect returns a connection to the server at this address.
func Connect(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"kedge/tests/interop/cluster"
)

const (
	maxTxnOps       = 128       // the default of --max-txn-ops
	maxRequestBytes = 1_500_000 // just below the default of --max-request-bytes
	largeValues     = 6
	largeValueBytes = 500_000
)

// largeRequests counts the outcomes of the requests that are themselves the fault.
type largeRequests struct {
	pending sync.WaitGroup
	tally   tally
}

// wait returns the percentage that succeeded, or 0 if there were none.
func (l *largeRequests) wait(notes *string) float64 {
	l.pending.Wait()
	*notes += l.tally.errors()
	return l.tally.percent()
}

// randomText compresses by a quarter, like the certificates in a Secret.
func randomText(size int) []byte {
	raw := make([]byte, size*3/4)
	rand.Read(raw)
	return base64.StdEncoding.AppendEncode(nil, raw)
}

func largeKey(i int) []byte { return fmt.Appendf(nil, "/large/%03d", i) }

func seedLargeValues(t *trial, ctx context.Context) error {
	for i := range largeValues {
		if _, err := pb.NewKVClient(t.cluster.Any().Conn()).Put(ctx, &pb.PutRequest{Key: largeKey(i), Value: randomText(largeValueBytes)}); err != nil {
			return err
		}
	}
	return nil
}

// readTxn reads some of the large values in each of its operations.
func readTxn(values int) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for range maxTxnOps {
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{
			RequestRange: &pb.RangeRequest{Key: largeKey(0), RangeEnd: largeKey(values)}}})
	}
	return txn
}

func largeRead(compressed bool) injection {
	return func(t *trial, ctx context.Context) error { return t.sendLarge(ctx, readTxn(1), compressed, 1) }
}

func largeWrites(compressed bool) injection {
	return func(t *trial, ctx context.Context) error {
		txn := &pb.TxnRequest{}
		for i := range maxTxnOps {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
				RequestPut: &pb.PutRequest{Key: largeKey(i), Value: randomText(maxRequestBytes / maxTxnOps)}}})
		}
		return t.sendLarge(ctx, txn, compressed, 10)
	}
}

// sendLarge sends a transaction to each target, count times, half a second apart.
func (t *trial) sendLarge(ctx context.Context, txn *pb.TxnRequest, compressed bool, count int) error {
	message, err := proto.Marshal(txn)
	if err != nil {
		return err
	}
	frame := []byte{0}
	if compressed {
		var buffer bytes.Buffer
		writer := gzip.NewWriter(&buffer)
		_, _ = writer.Write(message) // a buffer accepts every write
		writer.Close()
		frame[0], message = 1, buffer.Bytes()
	}
	frame = append(binary.BigEndian.AppendUint32(frame, uint32(len(message))), message...)
	for _, n := range t.targets {
		for i := range count {
			t.large.pending.Go(func() {
				sleep(ctx, time.Duration(i+1)*500*time.Millisecond)
				t.large.tally.add("large", postTxn(n, frame, compressed))
			})
		}
	}
	return nil
}

// postTxn discards the response without decoding it, which leaves the CPU to the servers.
func postTxn(n *cluster.Node, frame []byte, compressed bool) error {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	request, err := http.NewRequest(http.MethodPost, n.ClientURL()+"/etcdserverpb.KV/Txn", bytes.NewReader(frame))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/grpc")
	request.Header.Set("TE", "trailers")
	if compressed {
		request.Header.Set("Grpc-Encoding", "gzip")
		request.Header.Set("Grpc-Accept-Encoding", "gzip")
	}
	response, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	if response.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("refused: %s%s", response.Header.Get("Grpc-Message"), response.Trailer.Get("Grpc-Message"))
	}
	return nil
}

// useUpPreallocatedSpace writes more than a WAL segment of 64 MB. Until then, a member may not notice that its disk is full.
func (t *trial) useUpPreallocatedSpace(ctx context.Context) {
	put := &pb.PutRequest{Key: largeKey(0), Value: randomText(maxRequestBytes)}
	kv := pb.NewKVClient(t.live[len(t.live)-1].Conn())
	if t.cell.target == "follower" {
		kv = pb.NewKVClient(t.live[0].Conn())
	}
	t.background.Go(func() {
		for written := 0; written < 50 && sleep(ctx, 100*time.Millisecond); {
			call, cancel := context.WithTimeout(ctx, time.Second)
			if _, err := kv.Put(call, put); err == nil {
				written++
			} else {
				sleep(ctx, 500*time.Millisecond)
			}
			cancel()
		}
	})
}

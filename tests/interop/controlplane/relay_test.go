package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"path"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"
)

// The rows of the table. A detail is named after its total, as in "frames to the store: PING".
const (
	toStore   = " to the store"
	fromStore = " from the store"

	requestsRow = "gRPC requests"
	framesRow   = "frames"
	segmentsRow = "segments"
	openRow     = "open " // these rows are current numbers; the others only grow
)

type counts map[string]int

// A relay forwards cleartext gRPC on loopback, and counts what passes.
type relay struct {
	t *testing.T

	mu     sync.Mutex
	counts counts
	flows  map[*flow]bool
}

// A flow is one direction of a connection.
type flow struct {
	*relay
	from      *net.TCPConn
	direction string
	methods   map[uint32]string // by stream; both directions share it
	headers   *hpack.Decoder
	preface   int               // bytes that are still to be skipped
	unparsed  []byte            // a part of a frame
	partial   map[uint32][]byte // a part of a message, by stream
	tcp       unix.TCPInfo      // as last counted
}

func newRelay(t *testing.T) *relay { return &relay{t: t, counts: counts{}, flows: map[*flow]bool{}} }

// front returns a URL that leads to the address.
func (r *relay) front(address string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client.(*net.TCPConn), address)
		}
	}()
	return "http://" + listener.Addr().String()
}

func (r *relay) serve(client *net.TCPConn, address string) {
	defer client.Close()
	store, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer store.Close()
	methods := map[uint32]string{}
	up := &flow{relay: r, from: client, direction: toStore, methods: methods, partial: map[uint32][]byte{},
		preface: len(http2.ClientPreface), headers: hpack.NewDecoder(4096, nil)}
	down := &flow{relay: r, from: store.(*net.TCPConn), direction: fromStore, methods: methods, partial: map[uint32][]byte{}}
	r.mu.Lock()
	r.flows[up], r.flows[down] = true, true
	r.mu.Unlock()

	ended := make(chan struct{}, 2)
	go func() { up.forward(store); ended <- struct{}{} }()
	go func() { down.forward(client); ended <- struct{}{} }()
	<-ended

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range []*flow{up, down} {
		f.countSegments()
		delete(r.flows, f)
	}
}

// snapshot returns the counts so far.
func (r *relay) snapshot() counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := counts{}
	for f := range r.flows {
		f.countSegments()
		if f.direction != toStore {
			continue
		}
		open[openRow+"connections"]++
		for _, method := range f.methods {
			if method == "Watch" {
				open[openRow+"watch streams"]++
			}
		}
	}
	maps.Copy(open, r.counts)
	return open
}

// forward parses before it writes, so that a request is known when its response arrives.
func (f *flow) forward(to net.Conn) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := f.from.Read(buffer)
		if err != nil {
			return
		}
		f.parse(buffer[:n])
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// countSegments counts what the relay has received, because the relay may merge what it sends.
func (f *flow) countSegments() {
	socket, err := f.from.SyscallConn()
	if err != nil {
		return
	}
	_ = socket.Control(func(fd uintptr) {
		if now, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			f.counts[segmentsRow+f.direction] += int(now.Segs_in - f.tcp.Segs_in)
			f.counts[segmentsRow+f.direction+": with data"] += int(now.Data_segs_in - f.tcp.Data_segs_in)
			f.tcp = *now
		}
	})
}

func (f *flow) count(total, detail string) {
	f.counts[total]++
	f.counts[total+": "+detail]++
}

func (f *flow) parse(data []byte) {
	const headerBytes = 9
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts["bytes"+f.direction] += len(data)
	skipped := min(f.preface, len(data))
	f.preface -= skipped
	f.unparsed = append(f.unparsed, data[skipped:]...)
	for {
		header, err := http2.ReadFrameHeader(bytes.NewReader(f.unparsed))
		end := headerBytes + int(header.Length)
		if err != nil || len(f.unparsed) < end {
			return
		}
		f.frame(header, f.unparsed[headerBytes:end])
		f.unparsed = f.unparsed[end:]
	}
}

// frame assumes that no frame is padded, and that the headers of a request fit into one frame.
func (f *flow) frame(header http2.FrameHeader, payload []byte) {
	name, id := header.Type.String(), header.StreamID
	if header.Type == http2.FramePing && header.Flags.Has(http2.FlagPingAck) {
		name = "PING ack"
	}
	f.count(framesRow+f.direction, name)
	switch {
	case header.Type == http2.FrameData:
		f.data(id, payload)
	case header.Type == http2.FrameHeaders && f.direction == toStore:
		fields, err := f.headers.DecodeFull(payload)
		if err != nil {
			f.t.Error("cannot decode the headers of a request:", err)
		}
		for _, field := range fields {
			if field.Name == ":path" {
				f.methods[id] = path.Base(field.Value)
				f.count(requestsRow, f.methods[id])
			}
		}
	case header.Type == http2.FrameRSTStream, header.Type == http2.FrameHeaders && header.Flags.Has(http2.FlagHeadersEndStream):
		delete(f.methods, id)
	}
}

func (f *flow) data(id uint32, payload []byte) {
	const prefixBytes = 5
	rest := append(f.partial[id], payload...)
	for len(rest) >= prefixBytes {
		end := prefixBytes + int(binary.BigEndian.Uint32(rest[1:]))
		if len(rest) < end {
			break
		}
		f.message(f.methods[id], rest[prefixBytes:end])
		rest = rest[end:]
	}
	f.partial[id] = rest
	if len(rest) == 0 {
		delete(f.partial, id)
	}
}

func decode[M proto.Message](t *testing.T, encoded []byte, message M) M {
	if err := proto.Unmarshal(encoded, message); err != nil {
		t.Errorf("cannot decode a %T: %v", message, err)
	}
	return message
}

func (f *flow) message(method string, encoded []byte) {
	switch method + f.direction {
	case "Range" + toStore, "RangeStream" + toStore:
		f.counts[requestsRow+": "+method+": "+describeRange(decode(f.t, encoded, &pb.RangeRequest{}))]++
	case "Txn" + toStore:
		f.counts[requestsRow+": Txn: "+describeTxn(decode(f.t, encoded, &pb.TxnRequest{}))]++
	case "Txn" + fromStore:
		if !decode(f.t, encoded, &pb.TxnResponse{}).Succeeded {
			f.counts["failed comparisons"]++
		}
	case "Watch" + toStore:
		if decode(f.t, encoded, &pb.WatchRequest{}).GetProgressRequest() != nil {
			f.counts["progress requests"]++
		}
	case "Watch" + fromStore:
		response := decode(f.t, encoded, &pb.WatchResponse{})
		f.counts["watch events"] += len(response.Events)
		if len(response.Events) == 0 && !response.Created && !response.Canceled {
			f.counts["progress notifications"]++
		}
	}
}

type trait struct {
	name    string
	present bool
}

func describe(traits ...trait) string {
	var names []string
	for _, t := range traits {
		if t.present {
			names = append(names, t.name)
		}
	}
	return strings.Join(names, ", ")
}

func describeRange(r *pb.RangeRequest) string {
	return describe(trait{"one key", len(r.RangeEnd) == 0}, trait{"prefix", len(r.RangeEnd) > 0}, trait{fmt.Sprint("limit ", r.Limit), r.Limit > 0},
		trait{"old revision", r.Revision > 0}, trait{"count only", r.CountOnly}, trait{"keys only", r.KeysOnly}, trait{"serializable", r.Serializable})
}

func describeTxn(r *pb.TxnRequest) string {
	if len(r.Compare) != 1 || len(r.Success) != 1 {
		return "other"
	}
	put, isNew := r.Success[0].GetRequestPut(), r.Compare[0].GetModRevision() == 0
	return describe(trait{"create", put != nil && isNew}, trait{"update", put != nil && !isNew},
		trait{"delete", r.Success[0].GetRequestDeleteRange() != nil}, trait{"no write", r.Success[0].GetRequestRange() != nil},
		trait{"large", len(put.GetValue()) > 5000}, trait{"with a lease", put.GetLease() != 0}, trait{"else get", len(r.Failure) > 0})
}

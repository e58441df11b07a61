package cluster

import (
	"bytes"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

// Types of Raft messages, as numbered on the wire.
const (
	Opaque            = -1 // log entries, which the relay does not decode
	HeartbeatResponse = 9
	ReadIndex         = 15
	ReadIndexResponse = 16
)

// Message is a Raft message on its way between two members.
type Message struct {
	From, To uint64
	Type     int
	ReadID   string // the id of a ReadIndex request, also in the heartbeats that confirm it

	frame  []byte
	stream chan<- []byte
}

// Relay is a proxy on loopback in front of every member's peer port. It delays
// single Raft messages.
type Relay struct {
	mu      sync.Mutex
	rule    func(*Message) bool
	held    []*Message
	servers []*http.Server
}

// Hold delays every further message that matches the rule, which replaces the
// previous one.
func (r *Relay) Hold(rule func(*Message) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rule = rule
}

// Held returns the delayed messages of one type, oldest first.
func (r *Relay) Held(kind int) []*Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.held), func(m *Message) bool { return m.Type != kind })
}

// Release delivers the delayed messages that match.
func (r *Relay) Release(match func(*Message) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.release(match)
}

// Heal delivers all delayed messages and delays no more.
func (r *Relay) Heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rule = nil
	r.release(func(*Message) bool { return true })
}

// Close stops the proxies.
func (r *Relay) Close() {
	for _, server := range r.servers {
		server.Close()
	}
}

func (r *Relay) release(match func(*Message) bool) {
	r.held = slices.DeleteFunc(r.held, func(m *Message) bool {
		if !match(m) {
			return false
		}
		m.deliver()
		return true
	})
}

// deliver never blocks, so that a paused member cannot stop the relay. A stream
// whose queue is full has no reader any more.
func (m *Message) deliver() {
	select {
	case m.stream <- m.frame:
	default:
	}
}

func (r *Relay) pass(m *Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A message to nobody only keeps the stream open.
	if m.To != 0 && r.rule != nil && r.rule(m) {
		r.held = append(r.held, m)
	} else {
		m.deliver()
	}
}

func (r *Relay) matches(m *Message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rule != nil && r.rule(m)
}

// front starts a proxy for a peer port and returns the proxy's address.
func (r *Relay) front(peer string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: peer})
	proxy.Transport = &http.Transport{}
	proxy.FlushInterval = -1
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = r.intercept
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		// A member posts its messages while it has no stream. Those are lost instead of delayed.
		if request.URL.Path == "/raft" {
			body, err := io.ReadAll(request.Body)
			if err != nil || r.matches(decode(body)) {
				w.WriteHeader(http.StatusNoContent)
				return
			}
			request.Body = io.NopCloser(bytes.NewReader(body))
		}
		proxy.ServeHTTP(w, request)
	})}
	r.servers = append(r.servers, server)
	go func() { _ = server.Serve(listener) }()
	return listener.Addr().String(), nil
}

// intercept routes a stream through the relay. The receiver of a stream's
// messages is the member that requested it.
func (r *Relay) intercept(response *http.Response) error {
	request := response.Request
	if response.StatusCode != http.StatusOK || !strings.HasPrefix(request.URL.Path, "/raft/stream/") {
		return nil
	}
	next := nextMessage
	if !strings.HasPrefix(request.URL.Path, "/raft/stream/message/") {
		from, _ := strconv.ParseUint(request.Header.Get("X-Raft-To"), 16, 64)
		to, _ := strconv.ParseUint(request.Header.Get("X-Server-From"), 16, 64)
		next = func(source io.Reader) (*Message, error) {
			chunk := make([]byte, 32<<10)
			n, err := source.Read(chunk)
			return &Message{From: from, To: to, Type: Opaque, frame: slices.Clone(chunk[:n])}, err
		}
	}
	source, stream := response.Body, make(chan []byte, 1<<16)
	reader, writer := io.Pipe()
	response.Body = reader
	go func() {
		defer writer.Close()
		defer source.Close()
		for m, err := next(source); err == nil; m, err = next(source) {
			m.stream = stream
			r.pass(m)
		}
	}()
	go func() {
		for {
			select {
			case frame := <-stream:
				_, _ = writer.Write(frame)
			case <-request.Context().Done():
				return
			}
		}
	}()
	return nil
}

func nextMessage(source io.Reader) (*Message, error) {
	frame := make([]byte, 8)
	if _, err := io.ReadFull(source, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint64(frame))...)
	if _, err := io.ReadFull(source, frame[8:]); err != nil {
		return nil, err
	}
	m := decode(frame[8:])
	m.frame = frame
	return m, nil
}

// decode reads the fields of a raftpb.Message that rules need.
func decode(data []byte) *Message {
	const typeField, toField, fromField, entriesField, contextField, entryDataField = 1, 2, 3, 7, 12, 4
	number := func(wanted protowire.Number) uint64 {
		value, _ := protowire.ConsumeVarint(field(data, wanted))
		return value
	}
	m := &Message{Type: int(number(typeField)), To: number(toField), From: number(fromField)}
	id, _ := protowire.ConsumeBytes(field(data, contextField))
	if m.Type == ReadIndex || m.Type == ReadIndexResponse {
		entry, _ := protowire.ConsumeBytes(field(data, entriesField))
		id, _ = protowire.ConsumeBytes(field(entry, entryDataField))
	}
	m.ReadID = string(id)
	return m
}

// field returns the encoded value of the first field with a number, or nil.
func field(data []byte, wanted protowire.Number) []byte {
	for {
		number, _, length := protowire.ConsumeField(data)
		if length < 0 {
			return nil
		}
		if number == wanted {
			return data[protowire.SizeTag(number):length]
		}
		data = data[length:]
	}
}

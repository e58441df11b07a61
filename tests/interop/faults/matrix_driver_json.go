package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// jsonDriver uses the JSON gateway over persistent HTTP/1.1 connections. It never repeats a put or a list. After any failure it
// moves to the next endpoint.
type jsonDriver struct {
	target    uint64
	endpoints []string
	current   atomic.Int64

	// Each kind of operation has its own pool, so that the connections of an undisturbed run can be opened in advance.
	puts, lists, watches, leases http.Transport
}

type jsonObject = map[string]any

// jsonResponse has the fields of all responses that the driver reads.
type jsonResponse struct {
	Header struct {
		Member   uint64 `json:"member_id,string"`
		Revision int64  `json:",string"`
	}
	Kvs    []struct{}
	Events []struct {
		Kv struct {
			Revision int64 `json:"mod_revision,string"`
		}
	}
	ID, TTL  int64 `json:",string"`
	Canceled bool

	// A stream wraps each message in one of these.
	Result *jsonResponse
	Error  json.RawMessage
}

func newJSONDriver(a *application) (driver, error) {
	return &jsonDriver{target: a.trial.targets[0].ID()}, nil
}

func (d *jsonDriver) pools() []*http.Transport {
	return []*http.Transport{&d.puts, &d.lists, &d.watches, &d.leases}
}

// connect reconnects until a balancer has given each pool a connection to the target of the fault.
func (d *jsonDriver) connect(ctx context.Context, endpoints []string) error {
	d.endpoints = endpoints
	for _, pool := range d.pools() {
		for member := uint64(0); member != d.target; {
			pool.CloseIdleConnections()
			if err := d.post(ctx, pool, "maintenance/status", jsonObject{}, func(r *jsonResponse) { member = r.Header.Member }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *jsonDriver) post(ctx context.Context, pool *http.Transport, path string, body jsonObject, receive func(*jsonResponse)) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	current := d.current.Load()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+d.endpoints[int(current)%len(d.endpoints)]+"/v3/"+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	response, err := pool.RoundTrip(request)
	if err == nil {
		err = readMessages(response, receive)
	}
	if err != nil {
		d.current.CompareAndSwap(current, current+1)
	}
	return err
}

func readMessages(response *http.Response, receive func(*jsonResponse)) error {
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	for decoder, first := json.NewDecoder(response.Body), true; ; first = false {
		var message jsonResponse
		switch err := decoder.Decode(&message); {
		case err == io.EOF && !first:
			return nil
		case err != nil:
			return err
		case message.Error != nil:
			return errors.New(string(message.Error))
		case message.Result == nil:
			receive(&message)
		case message.Result.Canceled:
			return errors.New("the watch was canceled")
		default:
			receive(message.Result)
		}
	}
}

func jsonRange(prefix string) jsonObject {
	return jsonObject{"key": []byte(prefix), "range_end": []byte(clientv3.GetPrefixRangeEnd(prefix))}
}

func (d *jsonDriver) put(ctx context.Context, key string, report reporter) error {
	return d.post(ctx, &d.puts, "kv/put", jsonObject{"key": []byte(key), "value": []byte(key)},
		func(r *jsonResponse) { report(r.Header.Member, r.Header.Revision) })
}

func (d *jsonDriver) list(ctx context.Context, prefix string, report reporter) error {
	return d.post(ctx, &d.lists, "kv/range", jsonRange(prefix), func(r *jsonResponse) { report(r.Header.Member, int64(len(r.Kvs))) })
}

func (d *jsonDriver) watch(ctx context.Context, prefix string, revision int64, report reporter) error {
	create := jsonRange(prefix)
	create["start_revision"] = revision
	return d.post(ctx, &d.watches, "watch", jsonObject{"create_request": create}, func(r *jsonResponse) {
		for _, event := range r.Events {
			report(r.Header.Member, event.Kv.Revision)
		}
	})
}

func (d *jsonDriver) keep(ctx context.Context, key string, ttl int64, report reporter) error {
	var lease *jsonResponse
	store := func(r *jsonResponse) { lease = r }
	if err := d.post(ctx, &d.leases, "lease/grant", jsonObject{"TTL": ttl}, store); err != nil {
		return err
	}
	if err := d.post(ctx, &d.leases, "kv/put", jsonObject{"key": []byte(key), "lease": lease.ID}, func(*jsonResponse) {}); err != nil {
		return err
	}
	interval := time.Duration(ttl) * time.Second / 3
	for pause := time.Duration(0); lease.TTL > 0 && sleep(ctx, pause); {
		call, cancel := context.WithTimeout(ctx, interval)
		pause = 500 * time.Millisecond
		if d.post(call, &d.leases, "lease/keepalive", jsonObject{"ID": lease.ID}, store) == nil {
			report(lease.Header.Member, lease.TTL)
			pause = interval
		}
		cancel()
	}
	return nil
}

func (d *jsonDriver) close() {
	for _, pool := range d.pools() {
		pool.CloseIdleConnections()
	}
}

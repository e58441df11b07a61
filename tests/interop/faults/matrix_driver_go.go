package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// goDriver uses etcd's Go client, and lists with RangeStream.
type goDriver struct{ client *clientv3.Client }

func newGoDriver(*application) (driver, error) { return &goDriver{}, nil }

func (d *goDriver) connect(_ context.Context, endpoints []string) (err error) {
	d.close()
	d.client, err = clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	return err
}

func (d *goDriver) put(ctx context.Context, key string, report reporter) error {
	response, err := d.client.Put(ctx, key, key)
	if err == nil {
		report(response.Header.MemberId, response.Header.Revision)
	}
	return err
}

func (d *goDriver) list(ctx context.Context, prefix string, report reporter) error {
	stream, err := d.client.GetStream(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	response, err := clientv3.GetStreamToGetResponse(stream)
	if status.Code(err) == codes.Unimplemented { // etcd's gRPC proxy
		response, err = d.client.Get(ctx, prefix, clientv3.WithPrefix())
	}
	if err == nil {
		report(response.Header.GetMemberId(), int64(len(response.Kvs)))
	}
	return err
}

func (d *goDriver) watch(ctx context.Context, prefix string, revision int64, report reporter) (err error) {
	for response := range d.client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision)) {
		for _, event := range response.Events {
			report(response.Header.MemberId, event.Kv.ModRevision)
		}
		err = response.Err()
	}
	return err
}

func (d *goDriver) keep(ctx context.Context, key string, ttl int64, report reporter) error {
	lease, err := d.client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	if _, err := d.client.Put(ctx, key, key, clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	renewals, err := d.client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	for renewal := range renewals {
		report(renewal.GetMemberId(), renewal.TTL)
	}
	return nil
}

func (d *goDriver) close() {
	if d.client != nil {
		d.client.Close()
	}
}

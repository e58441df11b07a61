package main

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"kedge/tests/interop/member"
)

const traceExports = "exports of traces"

// startCollector accepts the members' traces, and returns its address.
func (s *site) startCollector() (string, error) {
	listener, err := net.Listen("tcp", s.network.Address()+":4317")
	if err != nil {
		return "", err
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		s.counts.add(traceExports, 1)
		return stream.SendMsg(&emptypb.Empty{})
	}))
	go server.Serve(listener)
	s.cleanups = append(s.cleanups, server.Stop)
	return listener.Addr().String(), nil
}

const accessKey, secretKey = "AKIDTEST", "secret-of-the-test"

var bucketCredentials = []string{"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey}

// bucket is an S3 server on the bridge.
type bucket struct {
	site      *site
	address   string
	directory string
	process   *member.Process
}

func (s *site) startBucket() error {
	s.bucket = &bucket{site: s, address: s.network.Address() + ":7070", directory: filepath.Join(s.scratch, "s3")}
	if err := os.MkdirAll(filepath.Join(s.bucket.directory, "backups"), 0o700); err != nil {
		return err
	}
	s.cleanups = append(s.cleanups, s.bucket.kill)
	return s.bucket.start()
}

// objects is the directory without the S3 server's own files.
func (b *bucket) objects() string { return filepath.Join(b.directory, "backups/prod") }

func (b *bucket) url() string { return "s3://backups/prod?endpoint=http://" + b.address }

func (b *bucket) start() (err error) {
	// Metadata goes into files of its own, because tmpfs has no user attributes before Linux 6.6.
	sidecar := filepath.Join(b.site.scratch, "metadata")
	if err := os.MkdirAll(sidecar, 0o700); err != nil {
		return err
	}
	b.process, err = b.site.launcher.Start(b.site.path("s3.log"), []string{b.site.versitygw, "--quiet", "--port", b.address,
		"--access", accessKey, "--secret", secretKey, "posix", "--sidecar", sidecar, b.directory})
	if err != nil {
		return err
	}
	return b.site.until("the S3 server", time.Minute, func() error {
		conn, err := net.Dial("tcp", b.address)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func (b *bucket) kill() {
	if b.process != nil {
		b.process.Stop(syscall.SIGKILL)
	}
}

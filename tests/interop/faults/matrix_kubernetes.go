package main

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"kedge/tests/interop/apiserver"
)

// apiserverWeight is high because kube-apiserver needs seconds of CPU to start.
const apiserverWeight = 3

// kubernetesClient creates ConfigMaps through a real kube-apiserver.
type kubernetesClient struct{ server *apiserver.Server }

func (t *trial) startAPIServer(ctx context.Context) error {
	directory, err := os.MkdirTemp(t.scratch, "apiserver-")
	if err != nil {
		return err
	}
	server, err := apiserver.New(t.matrix.matrix.apiserver, directory, filepath.Join(t.logs, "kube-apiserver.log"), t.newLauncher())
	if err != nil {
		return err
	}
	t.client = kubernetesClient{server}
	return server.Start(ctx, t.cluster.Nodes())
}

func (k kubernetesClient) run(ctx context.Context, duration time.Duration) score {
	l := newOpenLoop(duration)
	l.every(ctx, writeInterval, "create", func(ctx context.Context, _ int) error {
		return k.server.Call(ctx, http.MethodPost, apiserver.ConfigMaps, `{"metadata":{"generateName":"c"},"data":{"k":"`+object+`"}}`, nil)
	})
	return l.wait()
}

func (k kubernetesClient) close() { k.server.Stop() }

package main

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"time"

	"kedge/tests/interop/apiserver"
)

const (
	namespace  = "/api/v1/namespaces/default/"
	pods       = namespace + "pods"
	controlled = namespace + "podtemplates" // the quiet resource that the controller reads
	events     = namespace + "events"
	nodes      = "/api/v1/nodes"
	leases     = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"

	// The one object of each quiet resource. Pods need a service account of this name.
	quietName = "default"

	// Kubernetes' own clients ask for protobuf, which costs the API server less than JSON.
	protobuf = "application/vnd.kubernetes.protobuf"
)

const podSpec = `"spec":{"containers":[{"name":"main","image":"pause"}]}`

// The other resources that are read but never change, with the fields that their object needs.
var quiet = []struct{ path, fields string }{
	{namespace + "configmaps", `,"data":{"key":"value"}`},
	{namespace + "secrets", `,"stringData":{"key":"value"}`},
	{namespace + "serviceaccounts", ""},
	{namespace + "services", `,"spec":{"clusterIP":"None"}`},
	{namespace + "persistentvolumeclaims", `,"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}`},
}

// padding brings an object to the size that the workload assumes. It is random, so that it hardly compresses.
func padding(bytes int) string {
	noise := make([]byte, bytes*3/4)
	rand.Read(noise)
	return base64.StdEncoding.EncodeToString(noise)
}

func timestamp() string { return time.Now().UTC().Format("2006-01-02T15:04:05.000000Z") }

func nodeName(number int) string { return fmt.Sprint("node-", number) }

func get(path string) apiserver.Request {
	return apiserver.Request{Method: http.MethodGet, Path: path, Accept: protobuf}
}

func post(path, body string) apiserver.Request {
	return apiserver.Request{Method: http.MethodPost, Path: path, Body: body, Accept: protobuf}
}

// patchStatus always changes the object, because the API server does not store a write that changes nothing.
func patchStatus(path string) apiserver.Request {
	return apiserver.Request{Method: http.MethodPatch, Path: path + "/status", Accept: protobuf, ContentType: "application/strategic-merge-patch+json",
		Body: fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","status":"True","message":%q}]}}`, timestamp())}
}

func createQuietObject(path, fields string) apiserver.Request {
	return post(path, fmt.Sprintf(`{"metadata":{"name":%q}%s}`, quietName, fields))
}

func createNode(name string) apiserver.Request {
	return post(nodes, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"padding":%q}}}`, name, padding(9700)))
}

func createPod(name string) apiserver.Request {
	return post(pods, fmt.Sprintf(`{"metadata":{"name":%q,"annotations":{"padding":%q}},%s}`, name, padding(8800), podSpec))
}

func bindPod(name, node string) apiserver.Request {
	return post(pods+"/"+name+"/binding", fmt.Sprintf(`{"metadata":{"name":%q},"target":{"kind":"Node","name":%q}}`, name, node))
}

func deletePod(name string, graceSeconds int) apiserver.Request {
	return apiserver.Request{Method: http.MethodDelete, Path: fmt.Sprintf("%s/%s?gracePeriodSeconds=%d", pods, name, graceSeconds), Accept: protobuf}
}

func createEvent(number int) apiserver.Request {
	return post(events, fmt.Sprintf(`{"metadata":{"name":"event-%d"},"involvedObject":{"kind":"Pod","namespace":"default","name":"pod-%d"},`+
		`"reason":"Started","type":"Normal","source":{"component":"kubelet"},"message":%q}`, number, number/eventsPerPod, padding(364)))
}

func leaseBody(name, resourceVersion string) string {
	return fmt.Sprintf(`{"metadata":{"name":%q,"resourceVersion":%q,"annotations":{"padding":%q}},`+
		`"spec":{"holderIdentity":%[1]q,"leaseDurationSeconds":40,"renewTime":%[4]q}}`, name, resourceVersion, padding(164), timestamp())
}

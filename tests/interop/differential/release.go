package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// A release is a minor version of etcd 3.
type release int

const (
	etcd35 release = 5
	etcd36 release = 6
	etcd37 release = 7
)

// referenceRelease is that of side b.
var referenceRelease = etcd37

// releaseOf asks the program of a command for its version.
func releaseOf(command string) (release, error) {
	output, err := exec.Command(strings.Fields(command)[0], "--version").Output()
	var r release
	if err == nil {
		_, version, _ := strings.Cut(string(output), "etcd Version: ")
		_, err = fmt.Sscanf(version, "3.%d", &r)
	}
	if err != nil || r < etcd35 || r > etcd37 {
		return 0, fmt.Errorf("-b must be etcd 3.5, 3.6 or 3.7, but its --version prints %q", output)
	}
	return r, nil
}

// A change is a behavior in which kedge follows a later etcd. Histories for
// earlier releases avoid it. docs/reference/compatibility.md lists each one.
type change struct {
	since  release
	reason string
	drop   func(op operation) bool
	edit   func(request proto.Message) // also gets each request inside a transaction
}

var changes = []change{
	{since: etcd37, reason: "RangeStream is new",
		drop: func(op operation) bool { return op.kind == "range-stream" }},
	{since: etcd37, reason: "another protobuf library, which treats malformed messages differently",
		drop: func(op operation) bool { return op.kind == "raw" }},
	{since: etcd37, reason: "AuthStatus needs no root role",
		drop: func(op operation) bool { return op.kind == "auth-status" }},
	{since: etcd37, reason: "a put whose key and lease are both missing reports the lease",
		edit: func(request proto.Message) {
			if put, ok := request.(*pb.PutRequest); ok && put.IgnoreValue {
				put.Lease = 0
			}
		}},
	{since: etcd36, reason: "unknown sort options are refused; some crash 3.5",
		edit: func(request proto.Message) {
			if r, ok := request.(*pb.RangeRequest); ok {
				r.SortOrder = min(max(r.SortOrder, 0), pb.RangeRequest_DESCEND)
				r.SortTarget = min(max(r.SortTarget, 0), pb.RangeRequest_VALUE)
			}
		}},
	{since: etcd36, reason: "an unknown alarm type crashes 3.5",
		drop: func(op operation) bool {
			alarm, ok := op.request.(*pb.AlarmRequest)
			return ok && alarm.Alarm != pb.AlarmType_NOSPACE && alarm.Alarm != pb.AlarmType_CORRUPT && alarm.Action != pb.AlarmRequest_GET
		}},
	{since: etcd36, reason: "the root role is shown with access to all keys",
		drop: func(op operation) bool {
			get, ok := op.request.(*pb.AuthRoleGetRequest)
			return ok && get.Role == "root"
		}},
}

// supported removes the operations that cannot be compared with this release.
func (r release) supported(operations []operation) []operation {
	for _, c := range changes {
		if r < c.since && c.drop != nil {
			operations = slices.DeleteFunc(operations, c.drop)
		}
	}
	return operations
}

// adapt edits a resolved request so that it means the same to this release.
func (r release) adapt(request proto.Message) {
	for _, c := range changes {
		if r < c.since && c.edit != nil {
			eachRequest(request, c.edit)
		}
	}
}

func eachRequest(request proto.Message, visit func(proto.Message)) {
	visit(request)
	txn, _ := request.(*pb.TxnRequest)
	for _, op := range slices.Concat(txn.GetSuccess(), txn.GetFailure()) {
		switch u := op.Request.(type) {
		case *pb.RequestOp_RequestPut:
			visit(u.RequestPut)
		case *pb.RequestOp_RequestRange:
			visit(u.RequestRange)
		case *pb.RequestOp_RequestDeleteRange:
			visit(u.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			eachRequest(u.RequestTxn, visit)
		}
	}
}

// before narrows a mask to references older than this release.
func before(r release) func(proto.Message) bool {
	return func(proto.Message) bool { return referenceRelease < r }
}

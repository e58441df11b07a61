package main

import "os"

// The runner reports any progress notification that etcd does not send, so kedge must use etcd's timing. The servers
// inherit this variable, and etcd ignores it.
func init() {
	if err := os.Setenv("KEDGE_WATCH_PROGRESS", "etcd"); err != nil {
		panic(err)
	}
}

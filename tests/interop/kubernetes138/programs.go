// Package kubernetes138 pins kube-apiserver 1.38 and its storage packages.
package kubernetes138

import _ "k8s.io/kubernetes/cmd/kube-apiserver/app"

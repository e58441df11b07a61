// Package config gives the same configuration files to etcd's reader and to kedge's, and compares the results.
package config

import (
	"flag"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/features"
)

var reader = flag.String("reader", "build/obj/tests/unit/server/config/print_config", "kedge's reader, from the root of the repository")

// settings maps the path of each key to its value. A refused file has only the entry "refused".
type settings map[string]string

func (s settings) refused() bool { return s["refused"] != "" }

func writeFiles(t *testing.T, texts []string) []string {
	dir := t.TempDir()
	paths := make([]string, len(texts))
	for i, text := range texts {
		paths[i] = filepath.Join(dir, strconv.Itoa(i))
		if err := os.WriteFile(paths[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

func readWithKedge(t *testing.T, texts []string) []settings {
	out, err := exec.Command(filepath.Join("../../..", *reader), writeFiles(t, texts)...).Output()
	if err != nil {
		t.Fatalf("%v (build the reader with: make %s)", err, *reader)
	}
	var all []settings
	for line := range strings.Lines(string(out)) {
		s := settings{}
		for pair := range strings.SplitSeq(strings.TrimSpace(line), "\t") {
			name, quoted, _ := strings.Cut(pair, "=")
			if s[name], err = strconv.Unquote(quoted); err != nil {
				t.Fatalf("%q: %v", pair, err)
			}
		}
		all = append(all, s)
	}
	if len(all) != len(texts) {
		t.Fatalf("%d results for %d files", len(all), len(texts))
	}
	return all
}

func readWithEtcd(t *testing.T, texts []string) []settings {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	stderr := os.Stderr
	os.Stderr = null // etcd logs warnings for every file
	defer func() { os.Stderr = stderr; null.Close() }()
	var all []settings
	for _, path := range writeFiles(t, texts) {
		if cfg, err := embed.ConfigFromFile(path); err != nil {
			all = append(all, settings{"refused": err.Error()})
		} else {
			all = append(all, settingsOf(cfg))
		}
	}
	return all
}

func list(items []string) string {
	return fmt.Sprintf("%q", slices.Compact(slices.Sorted(slices.Values(items))))
}

// addFields adds every field that has a JSON name.
func (s settings) addFields(prefix string, v reflect.Value) {
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Tag.Get("json"), reflect.Indirect(v.Field(i))
		if !field.IsValid() { // a null section
			field = reflect.Zero(v.Field(i).Type().Elem())
		}
		switch {
		case name == "" || name == "-":
		case field.Kind() == reflect.Struct:
			s.addFields(prefix+name+".", field)
		case field.CanInt():
			s[prefix+name] = fmt.Sprint(field.Int())
		case field.Type() == reflect.TypeFor[[]string]():
			s[prefix+name] = list(field.Interface().([]string))
		default:
			s[prefix+name] = fmt.Sprint(field)
		}
	}
}

func (s settings) addTLS(section string, tls transport.TLSInfo, auto bool) {
	for key, value := range map[string]any{
		"cert-file": tls.CertFile, "key-file": tls.KeyFile, "client-cert-file": tls.ClientCertFile,
		"client-key-file": tls.ClientKeyFile, "client-cert-auth": tls.ClientCertAuth, "trusted-ca-file": tls.TrustedCAFile,
		"allowed-cn": list(tls.AllowedCNs), "allowed-hostname": list(tls.AllowedHostnames), "auto-tls": auto,
		"skip-client-san-verification": tls.SkipClientSANVerify,
	} {
		s[section+"."+key] = fmt.Sprint(value)
	}
}

func settingsOf(cfg *embed.Config) settings {
	s := settings{
		"cors": list(slices.Collect(maps.Keys(cfg.CORS))), "host-whitelist": list(slices.Collect(maps.Keys(cfg.HostWhitelist))),
		"ClientTLSInfo.CRLFile": cfg.ClientTLSInfo.CRLFile, "PeerTLSInfo.CRLFile": cfg.PeerTLSInfo.CRLFile,
	}
	s.addFields("", reflect.ValueOf(cfg).Elem())
	s.addTLS("client-transport-security", cfg.ClientTLSInfo, cfg.ClientAutoTLS)
	s.addTLS("peer-transport-security", cfg.PeerTLSInfo, cfg.PeerAutoTLS)
	for key, urls := range map[string][]url.URL{
		"listen-client-urls": cfg.ListenClientUrls, "listen-client-http-urls": cfg.ListenClientHttpUrls,
		"listen-peer-urls": cfg.ListenPeerUrls, "listen-metrics-urls": cfg.ListenMetricsUrls,
		"advertise-client-urls": cfg.AdvertiseClientUrls, "initial-advertise-peer-urls": cfg.AdvertisePeerUrls,
	} {
		s[key] = types.URLs(urls).String()
	}
	for gate := range features.DefaultEtcdServerFeatureGates {
		s[string(gate)] = fmt.Sprint(cfg.ServerFeatureGate.Enabled(gate))
	}
	return s
}

// notKeys are in kedge's output, but no key of a file sets them.
var notKeys = []string{"config-file", "version", "discovery-fallback", "AllAlpha", "AllBeta"}

func differences(kedge, etcd settings) []string {
	if kedge.refused() || etcd.refused() {
		if kedge.refused() == etcd.refused() {
			return nil
		}
		return []string{fmt.Sprintf("refused: kedge %q, etcd %q", kedge["refused"], etcd["refused"])}
	}
	var found []string
	for _, key := range slices.Sorted(maps.Keys(kedge)) {
		if value, ok := etcd[key]; (!ok || value != kedge[key]) && !slices.Contains(notKeys, key) {
			found = append(found, fmt.Sprintf("%s: kedge %q, etcd %q", key, kedge[key], value))
		}
	}
	return found
}

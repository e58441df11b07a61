package config

import (
	"flag"
	"strings"
	"testing"
)

var (
	seed  = flag.Uint64("seed", 1, "the seed of the first generated file")
	files = flag.Int("files", 1000, "the number of generated files")
)

func TestGeneratedFilesAreReadAsEtcdReadsThem(t *testing.T) {
	texts := make([]string, *files)
	for i := range texts {
		texts[i] = generate(*seed + uint64(i))
	}
	kedge, etcd := readWithKedge(t, texts), readWithEtcd(t, texts)
	refused, different := 0, 0
	for i, text := range texts {
		if etcd[i].refused() {
			refused++
		}
		if found := differences(kedge[i], etcd[i]); found != nil {
			if different++; different <= 10 {
				t.Errorf("-seed %d -files 1: %s\n%q", *seed+uint64(i), strings.Join(found, "; "), strings.ReplaceAll(text, "\x00", ""))
			}
		}
	}
	t.Logf("%d files, %d refused by etcd, %d read differently", len(texts), refused, different)
	if len(texts) >= 500 && (refused < len(texts)/20 || refused > len(texts)/2) {
		t.Error("the generator must produce both valid and invalid files")
	}
}

const (
	clients = "client-transport-security: "
	peers   = "peer-transport-security: "
	refuse  = ""
)

// Every intended difference. kedge reads `file` as etcd reads `like`, or refuses it. The generator avoids these forms.
var intended = []struct{ reason, file, like string }{
	{"generators omit the quotes around numbers", "initial-cluster-token: 010", "initial-cluster-token: '010'"},
	{"the same in a list", peers + "{allowed-cn: [7]}", peers + "{allowed-cn: ['7']}"},
	{"JSON has no infinity, but the word is a valid string", "name: .inf", "name: '.inf'"},
	{"a key that is not a string is only an unknown key", "name: a\n? [b]\n: c", "name: a"},
	{"a size may have a unit", "quota-backend-bytes: 8GiB\nmax-request-bytes: 2 MB", "quota-backend-bytes: 8589934592\nmax-request-bytes: 2000000"},
	{"the same for a key in MiB", "bootstrap-defrag-threshold-megabytes: 1.5Gi", "bootstrap-defrag-threshold-megabytes: 1536"},
	{"a duration may have a unit", "corrupt-check-time: 1h30m", "corrupt-check-time: 5400000000000"},
	{"the same in a section", "discovery-config: {client: {dial-timeout: 7s}}", "discovery-config: {client: {dial-timeout: 7000000000}}"},
	{"the same for keys in milliseconds", "heartbeat-interval: 250ms\nelection-timeout: 2.5s", "heartbeat-interval: 250\nelection-timeout: 2500"},
	{"the same for a key in seconds", "auth-token-ttl: 10m", "auth-token-ttl: 600"},
	{"YAML 1.2 is accepted", "%YAML 1.2\n---\nname: a", "name: a"},
	{"names from etcd 3.6 still work", "experimental-max-learners: 3", "max-learners: 3"},
	{"the case of a key never matters", "CORS: http://a:1", "cors: http://a:1"},
	{"JSON may escape a slash", `{"data-dir": "\/d"}`, "data-dir: /d"},
	{"a dotted key works", "socket-options.reuse-port: true", "socket-options: {reuse-port: true}"},
	{"a list item may hold several values", "cipher-suites: ['TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384']",
		"cipher-suites: [TLS_AES_128_GCM_SHA256, TLS_AES_256_GCM_SHA384]"},
	{"a repeated section loses no security setting", clients + "{client-cert-auth: true}\n" + clients + "{trusted-ca-file: ca}",
		clients + "{client-cert-auth: true, trusted-ca-file: ca}"},
	{"an empty repeated key loses no setting", "data-dir: d\ndata-dir:", "data-dir: d"},
	{"the same in another spelling", peers + "{ALLOWED-CN: [a], allowed-cn: null}", peers + "{allowed-cn: [a]}"},

	{"a misplaced security key", "client-cert-auth: true", refuse},
	{"a misspelled security key", clients + "{trusted_ca_file: ca}", refuse},
	{"a security key in a later document", "name: a\n---\ntls-min-version: TLS1.3", refuse},
	{"a security key that a merge key overrides", clients + "{client-cert-auth: true, <<: {client-cert-auth: false}}", refuse},
	{"a restriction that only etcd's Go API documents", "PeerTLSInfo: {AllowedCN: a}", refuse},
	{"a restriction that auto TLS drops", "listen-peer-urls: https://127.0.0.1:1\n" + peers + "{auto-tls: true, client-cert-auth: true}", refuse},
	{"a restriction on a public port without TLS", "listen-client-urls: http://0.0.0.0:1\n" + clients + "{client-cert-auth: true}", refuse},
	{"an empty name is probably an unset template variable", peers + "{allowed-cn: ['']}", refuse},
	{"so many hours overflow in etcd", "auto-compaction-retention: '5000000'", refuse},
	{"a NUL character would cut the value short", `name: "a\0b"`, refuse},
	{"the depth is limited", "a: " + strings.Repeat("[", 40) + strings.Repeat("]", 40), refuse},
	{"the number of values is limited", "a: [" + strings.Repeat("1,", 10000) + "]", refuse},
	{"the size is limited", "#" + strings.Repeat(" ", 128<<10), refuse},
}

func TestIntendedDifferences(t *testing.T) {
	var texts, likes []string
	for _, row := range intended {
		texts, likes = append(texts, row.file), append(likes, row.like)
	}
	kedge, etcd, like := readWithKedge(t, texts), readWithEtcd(t, texts), readWithEtcd(t, likes)
	for i, row := range intended {
		if differences(kedge[i], etcd[i]) == nil {
			t.Errorf("%s: this is not a difference", row.reason)
		}
		if kedge[i].refused() != (row.like == refuse) {
			t.Errorf("%s: kedge refused the file: %t", row.reason, kedge[i].refused())
		} else if found := differences(kedge[i], like[i]); row.like != refuse && found != nil {
			t.Errorf("%s: %s", row.reason, found)
		}
	}
}

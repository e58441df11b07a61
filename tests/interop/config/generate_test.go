package config

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// A key has valid values of one Go type: string, int, bool or []string. A section has keys instead.
type key struct {
	name   string
	values []any
	keys   []key
}

func one(name string, values ...any) key { return key{name: name, values: values} }

func tlsSection(name string) key {
	return key{name: name, keys: []key{
		one("client-cert-auth", true, false), one("trusted-ca-file", "/etc/ca.pem", "ca #2.pem", ""), one("auto-tls", true, false),
		one("allowed-cn", []string{}, []string{"a"}, []string{"b", "Acme, Inc.", "007"}),
	}}
}

var schema = []key{
	one("name", "m1", "12", "no", "1234e567", "2001-01-02", "zoë", "a b", "null", "0x1F"),
	one("data-dir", "/var/lib/etcd", `C:\etcd`, "it's", "a: b", "~"), one("wal-dir", "", "/wal", "1.10"),
	one("initial-cluster-token", "t", "123456", "1e3", "*x", "<<"), one("initial-cluster-state", "new", "existing", ""),
	one("listen-client-urls", "http://127.0.0.1:1", "http://127.0.0.1:1,http://[::1]:2", ""),
	one("advertise-client-urls", "http://a:1", "https://a:1,https://b:1"), one("listen-metrics-urls", "", "http://0.0.0.0:3"),
	one("snapshot-count", 0, 5000, 1<<40), one("election-timeout", 1000, 5000), one("max-wals", 0, 8),
	one("quota-backend-bytes", -1, 0, 8<<30), one("max-concurrent-streams", 7, 1<<32-1), one("self-signed-cert-validity", 0, 10),
	one("grpc-keepalive-min-time", 0, 7500000000), one("bcrypt-cost", 4, 12),
	one("pre-vote", true, false), one("enable-grpc-gateway", true, false), one("unsafe-no-fsync", true, false),
	one("auto-compaction-mode", "periodic", "revision"), one("auto-compaction-retention", "0", "1000", "1h", "2000000"),
	one("log-level", "info", "error"), one("log-outputs", []string{}, []string{"stderr"}, []string{"default"}),
	one("cipher-suites", []string{}, []string{"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_AES_128_GCM_SHA256"}),
	one("cors", "", "*", "http://a:1,http://b:2"), one("host-whitelist", "", "a,b"), one("v2-deprecation", "not-yet", "write-only"),
	one("feature-gates", "", "CompactHashCheck=true", "InitialCorruptCheck=true,FastLeaseKeepAlive=false"),
	one("unknown", "x", 1, true, []string{"a"}),
	tlsSection("client-transport-security"), tlsSection("peer-transport-security"),
	{name: "socket-options", keys: []key{one("reuse-port", true, false)}},
	{name: "PeerTLSInfo", keys: []key{one("CRLFile", "crl.der")}},
	{name: "discovery-config", keys: []key{{name: "client", keys: []key{
		one("dial-timeout", 1000000000), {name: "auth", keys: []key{one("username", "ann"), one("password", "p@ss: #1", "1234")}},
	}}}},
}

// Merge keys that follow these keys are an intended difference, so the generator puts them first.
var securityKeys = []string{"client-cert-auth", "trusted-ca-file", "allowed-cn", "cipher-suites", "cors", "host-whitelist",
	"bcrypt-cost", "enable-grpc-gateway", "client-transport-security", "peer-transport-security", "PeerTLSInfo", "CRLFile"}

// In etcd, a null for these keys erases what another spelling of the key has set, and CORS is a different key from cors.
// Both are intended differences.
var oneSpelling = []string{"log-outputs", "cipher-suites", "allowed-cn", "auth", "cors"}

// kedge accepts a unit of time for these keys, which is an intended difference.
var durations = []string{"election-timeout", "grpc-keepalive-min-time", "dial-timeout"}

type generator struct {
	*rand.Rand
	json    bool
	anchors map[string]string // the name of an anchor, and the kind of key whose value it has
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) text(s, indent string) string {
	forms := []string{strconv.Quote(s)}
	if g.json {
		return pick(g, forms[0], strconv.QuoteToASCII(s))
	}
	forms = append(forms, "'"+strings.ReplaceAll(s, "'", "''")+"'", "!!str "+forms[0], "!!binary '"+base64.StdEncoding.EncodeToString([]byte(s))+"'")
	if s != "" && !strings.ContainsAny(s, ":#*,[") {
		forms = append(forms, "!!str "+s, "! "+s, "!local "+s, "!<tag:yaml.org,2002:str> "+s)
		if _, err := strconv.ParseFloat(s, 64); (err != nil && s != "0x1F") || s == "no" {
			forms = append(forms, s, s, s) // "no", "null" and "~" are not strings then
		}
	}
	if s != "" && indent != "" {
		forms = append(forms, pick(g, "|-", ">-")+"\n"+indent+s)
	}
	return pick(g, forms...)
}

func (g *generator) value(v any, indent string) string {
	switch v := v.(type) {
	case string:
		return g.text(v, indent)
	case []string:
		var items []string
		for _, item := range v {
			items = append(items, g.text(item, ""))
		}
		if indent != "" && len(v) > 0 && g.chance(50) {
			return "\n" + indent + "- " + strings.Join(items, "\n"+indent+"- ")
		}
		return "[" + strings.Join(items, ", ") + "]"
	case int:
		if !g.json {
			return fmt.Sprintf(pick(g, "%d", "%d", "%+d", "%#x", "%#o", "%O", "%#b", "%d.0", "%d_", "%de0", "!!int '%d'", "!!float %d"), v)
		}
	case bool:
		if !g.json && v {
			return pick(g, "true", "True", "yes", "Y", "on", "ON", "!!bool 'yes'")
		} else if !g.json {
			return pick(g, "false", "FALSE", "no", "n", "off", "Off", "!!bool \"no\"")
		}
	}
	return fmt.Sprint(v)
}

// mistake returns a value that most keys refuse.
func (g *generator) mistake(k key) string {
	if len(k.values) > 0 {
		if _, isText := k.values[0].(string); isText {
			return pick(g, "true", "[a]", "{a: b}", "!!int x", "*missing")
		}
	}
	unit := "7s"
	if slices.Contains(durations, k.name) {
		unit = "7GiB"
	}
	return pick(g, `"1"`, `"true"`, "[[a]]", "1.5", "1e30", unit, "!!str 1", "!!bool 1", "!!null x", "!!binary ?", "{<<: a}", "'open")
}

// anchored returns an alias to an earlier value of the same kind, or a new value that may have an anchor.
func (g *generator) anchored(kind string, write func() string) string {
	name := pick(g, "a", "b", "c")
	if _, side, ok := strings.Cut(kind, "-transport-"); ok {
		kind, name = side, "tls"
	}
	if g.anchors[name] == kind && g.chance(70) {
		return "*" + name + " "
	}
	if _, exists := g.anchors[name]; g.json || g.chance(60) || exists && g.anchors[name] == "" {
		return write()
	}
	g.anchors[name] = "" // not complete yet
	text := write()
	g.anchors[name] = kind
	return "&" + name + " " + text
}

func (g *generator) merge(k key, depth int) string {
	source := func() string { return g.anchored(k.name, func() string { return g.mapping(k, "", depth+1) }) }
	name := pick(g, "<<", "<<", "!!merge '<<'")
	if g.chance(50) {
		return name + ": " + source()
	}
	return name + ": [" + source() + ", " + source() + "]"
}

func (g *generator) entry(name string, k key, indent string, depth int, repeated bool) string {
	if g.json || g.chance(10) {
		name = strconv.Quote(name)
	}
	switch {
	case g.IntN(150) == 0:
		return name + ": " + g.mistake(k)
	case !repeated && g.chance(4):
		return name + ": " + pick(g, "null", "~", "", "!!null ''")
	case k.keys != nil:
		return name + ": " + g.anchored(k.name, func() string { return g.mapping(k, indent, depth) })
	}
	write := func() string { return g.value(pick(g, k.values...), indent) }
	for repeated {
		if text := write(); text != "null" && text != "~" {
			return name + ": " + text
		}
	}
	return name + ": " + g.anchored(k.name, write)
}

// mapping writes some of a section's keys. An empty indent selects the flow style.
func (g *generator) mapping(section key, indent string, depth int) string {
	if g.chance(15) {
		indent = ""
	}
	inner := indent + indent[:min(len(indent), 2)]
	var entries []string
	mayMerge := !g.json && depth < 2
	for _, i := range g.Perm(len(section.keys))[:min(len(section.keys), g.IntN(12>>depth)+1)] {
		k := section.keys[i]
		if mayMerge && g.chance(15) {
			entries = append(entries, g.merge(section, depth))
		}
		mayMerge = mayMerge && !slices.Contains(securityKeys, k.name)
		name := k.name
		if g.chance(8) && !slices.Contains(oneSpelling, name) {
			name = pick(g, strings.ToUpper(name), strings.ToUpper(name[:1])+name[1:])
		}
		entries = append(entries, g.entry(name, k, inner, depth, false))
		if k.keys == nil && g.chance(8) {
			entries = append(entries, g.entry(name, k, inner, depth, true))
		}
	}
	if indent == "" {
		return "{" + strings.Join(entries, pick(g, ", ", " ,\n\t\t")) + " }"
	}
	return "\n" + indent + strings.Join(entries, pick(g, "\n", "\n", "\n\n", "\n# a comment\n")+indent)
}

func utf16Of(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// generate writes a file, and saves it as one of several editors would.
func generate(seed uint64) string {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), anchors: map[string]string{}}
	g.json = g.chance(15)
	indent := "  "
	if g.json {
		indent = ""
	}
	text := g.mapping(key{name: "root", keys: schema}, indent, 0)
	text = strings.ReplaceAll(text, "\n  ", "\n")
	text = pick(g, "", "", "", "--- ", "%YAML 1.1\n--- ", "# etcd\n") + text + pick(g, "\n", "\n", "", "\n...\n", "\n---\nname: other\n", "\n--- [")
	switch g.IntN(20) {
	case 0:
		text = strings.ReplaceAll(text, "\n  ", "\n\t")
	case 1, 2, 3:
		text = strings.ReplaceAll(text, "\n", pick(g, "\r\n", "\r\n", "\r"))
	}
	return pick(g, text, text, text, text, "\ufeff"+text, utf16Of(text, binary.LittleEndian), utf16Of(text, binary.BigEndian))
}

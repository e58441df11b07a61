// Command kubernetes_types prints the table with which the tools decode Kubernetes objects. For a new release of
// Kubernetes, append it to `releases` and run this in tests/interop:
//
//	go run ./kubernetes_types >../../cmd/common/kubernetes/types.def
//
// It reads the struct tags from the source code. Reflection would need a build of k8s.io/api for each release.
package main

import (
	"fmt"
	"go/ast"
	"log"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Oldest first. Never remove one: Kubernetes drops API versions and fields, but backups still have them.
var releases = []string{
	"v0.17.0", "v0.18.0", "v0.19.0", "v0.20.0", "v0.21.0", "v0.22.0", "v0.23.0", "v0.24.0", "v0.25.0", "v0.26.0", "v0.27.0", "v0.28.0",
	"v0.29.0", "v0.30.0", "v0.31.0", "v0.32.0", "v0.33.0", "v0.34.0", "v0.35.0", "v0.36.0", "v0.37.0", "v0.38.0",
}

const (
	api       = "k8s.io/api"
	meta      = "k8s.io/apimachinery/pkg/apis/meta/v1"
	maxFields = 64 // KUBERNETES_MAX_FIELDS
)

var scalars = map[string]string{"string": "STRING", "bool": "BOOL", "int32": "INT32", "int64": "INT64"}

// The types whose JSON is not that of their fields. The decoder has code for each.
var custom = map[string]string{
	meta + ".Time":      "TIME",
	meta + ".MicroTime": "MICRO_TIME",
	meta + ".FieldsV1":  "JSON",
	"k8s.io/apimachinery/pkg/runtime.RawExtension":    "JSON",
	"k8s.io/apimachinery/pkg/api/resource.Quantity":   "QUANTITY",
	"k8s.io/apimachinery/pkg/util/intstr.IntOrString": "INT_OR_STRING",
}

type field struct {
	name, typ string
	shape     string // ONE, INLINE, LIST or MAP
	omitZero  bool   // a zero value is stored, but left out of the JSON
	null      bool   // if it is not stored, the JSON has null
}

type table struct {
	messages map[string]map[int]field
	kinds    map[[2]string]string // the message of each API version and kind
}

func newTable() *table {
	return &table{map[string]map[int]field{}, map[[2]string]string{}}
}

// reader makes the table of one release.
type reader struct {
	*release
	*table
}

// describe sets the type and shape of f, and returns whether Go can represent the field as nil.
func (r reader) describe(inside *goType, expr ast.Expr, f *field) bool {
	switch expr := expr.(type) {
	case *ast.StarExpr:
		r.describe(inside, expr.X, f)
		return true
	case *ast.ArrayType:
		if typeName(expr.Elt) == "byte" {
			f.typ = "BYTES"
			return true
		}
		r.describeItems(inside, expr.Elt, "LIST", f)
		return true
	case *ast.MapType:
		r.describeItems(inside, expr.Value, "MAP", f)
		return true
	}
	t := r.resolve(inside, expr)
	if t == nil {
		if f.typ = scalars[typeName(expr)]; f.typ == "" {
			log.Fatalf("%s.%s: the decoder does not support the type of %s", inside.in.path, inside.name, f.name)
		}
		return false
	}
	if f.typ = custom[t.in.path+"."+t.name]; f.typ != "" {
		return false
	}
	if t.in.customJSON[t.name] {
		log.Fatalf("%s.%s has its own JSON encoding: add it to the decoder and to `custom`", t.in.path, t.name)
	}
	if list, ok := t.expr.(*ast.ArrayType); ok && typeName(list.Elt) == "string" {
		f.typ = "STRINGS" // such as ExtraValue, which protobuf wraps in a message
		return true
	}
	if _, ok := t.expr.(*ast.StructType); ok {
		f.typ = r.message(t)
		return false
	}
	return r.describe(t, t.expr, f)
}

func (r reader) describeItems(inside *goType, item ast.Expr, shape string, f *field) {
	if f.shape != "ONE" {
		log.Fatalf("%s.%s: the decoder does not support the nested collection %s", inside.in.path, inside.name, f.name)
	}
	f.shape = shape
	r.describe(inside, item, f)
}

func tagOf(declared *ast.Field, key string) []string {
	if declared.Tag == nil {
		return []string{""}
	}
	return strings.Split(reflect.StructTag(must(strconv.Unquote(declared.Tag.Value))).Get(key), ",")
}

func (r reader) field(inside *goType, declared *ast.Field) field {
	tag := tagOf(declared, "json")
	f := field{name: tag[0], shape: "ONE"}
	if f.name == "" && len(declared.Names) == 0 {
		f.shape = "INLINE"
	} else if f.name == "" {
		f.name = declared.Names[0].Name
	}
	nilable := r.describe(inside, declared.Type, &f)
	_, pointer := declared.Type.(*ast.StarExpr)
	omitEmpty, omitZero := slices.Contains(tag[1:], "omitempty"), slices.Contains(tag[1:], "omitzero")
	// omitempty has no effect on a struct, and omitzero is what leaves out an unset time.
	plain := slices.Contains([]string{"STRING", "BOOL", "INT32", "INT64", "BYTES", "STRINGS"}, f.typ)
	f.omitZero = f.shape == "ONE" && !pointer && (omitZero || omitEmpty && plain)
	f.null = nilable && !omitEmpty && !omitZero && f.shape != "INLINE"
	return f
}

// message adds a struct, and those that it contains, and returns its name in the table.
func (r reader) message(t *goType) string {
	name := path.Base(path.Dir(t.in.path)) + "_" + path.Base(t.in.path) + "_" + t.name
	if r.messages[name] != nil {
		return name
	}
	r.messages[name] = map[int]field{}
	for _, declared := range t.expr.(*ast.StructType).Fields.List {
		if tag := tagOf(declared, "protobuf"); len(tag) > 1 && typeName(declared.Type) != "TypeMeta" {
			r.messages[name][must(strconv.Atoi(tag[1]))] = r.field(t, declared)
		} else if typeName(declared.Type) != "TypeMeta" && tagOf(declared, "json")[0] != "-" {
			log.Fatalf("%s.%s has a field without a protobuf number: %v", t.in.path, t.name, declared.Names)
		}
	}
	return name
}

// isKind is true for a struct that embeds TypeMeta. Lists are left out, because they are never stored.
func isKind(t *goType) bool {
	body, ok := t.expr.(*ast.StructType)
	return ok && !strings.HasSuffix(t.name, "List") && slices.ContainsFunc(body.Fields.List, func(f *ast.Field) bool {
		return len(f.Names) == 0 && typeName(f.Type) == "TypeMeta"
	})
}

func read(version string) *table {
	r := reader{download(version), newTable()}
	for _, importPath := range r.apiPackages() {
		p := r.load(importPath)
		for _, t := range p.types {
			if isKind(t) {
				r.kinds[[2]string{path.Join(*p.group, path.Base(importPath)), t.name}] = r.message(t)
			}
		}
	}
	// The core group also registers these.
	const shared = "APIGroup APIVersions Status CreateOptions DeleteOptions GetOptions ListOptions PatchOptions UpdateOptions"
	for _, name := range strings.Fields(shared) {
		r.kinds[[2]string{"v1", name}] = r.message(r.load(meta).types[name])
	}
	return r.table
}

// compatible is true if f misreads nothing that was stored as old. A type changes its name when it graduates to another API version.
func (t *table) compatible(old field, newer *table, f field, visited map[[2]string]bool) bool {
	if old.name != f.name || old.shape != f.shape {
		return false
	}
	pair := [2]string{old.typ, f.typ}
	if old.typ == f.typ || visited[pair] {
		return true
	}
	visited[pair] = true
	for number, inner := range t.messages[old.typ] {
		// A field that the new type lacks is reported as unknown, and is never misread.
		if kept, has := newer.messages[f.typ][number]; has && !t.compatible(inner, newer, kept, visited) {
			return false
		}
	}
	return t.messages[old.typ] != nil && newer.messages[f.typ] != nil
}

// merge adds a newer release. Only a field that all releases have is shown as null when it is not stored.
func (t *table) merge(newer *table, version string) {
	for name, fields := range newer.messages {
		for number, f := range fields {
			if old, had := t.messages[name][number]; had && !t.compatible(old, newer, f, map[[2]string]bool{}) {
				log.Fatalf("%s reuses field %d of %s, so old objects would be misread: %v -> %v", version, number, name, old, f)
			}
		}
	}
	maps.Copy(t.kinds, newer.kinds)
	for name, fields := range newer.messages {
		known, seen := t.messages[name]
		if !seen {
			t.messages[name] = fields
			continue
		}
		for number, old := range known {
			old.null = old.null && fields[number].null
			known[number] = old
		}
		for number, f := range fields {
			f.null = known[number].null
			known[number] = f
		}
	}
}

func (t *table) print() {
	fmt.Printf("/* The stored types of k8s.io/api %s to %s. Generated by tests/interop/kubernetes_types; do not edit. */\n",
		releases[0], releases[len(releases)-1])
	for _, kind := range slices.SortedFunc(maps.Keys(t.kinds), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		fmt.Printf("KIND(%q, %q, %s)\n", kind[0], kind[1], t.kinds[kind])
	}
	for _, name := range slices.Sorted(maps.Keys(t.messages)) {
		if len(t.messages[name]) > maxFields {
			log.Fatalf("%s has more than %d fields: raise the limit here and in the decoder", name, maxFields)
		}
		fmt.Printf("MESSAGE(%s,", name)
		for _, number := range slices.Sorted(maps.Keys(t.messages[name])) {
			f, zero := t.messages[name][number], "KEEP"
			if f.omitZero {
				zero = "OMIT"
			} else if f.null {
				zero = "NULLABLE"
			}
			fmt.Printf("\n    FIELD(%d, %q, %s, %s, %s)", number, f.name, f.shape, f.typ, zero)
		}
		fmt.Println(")")
	}
}

func main() {
	log.SetFlags(0)
	all := newTable()
	for _, version := range releases {
		all.merge(read(version), version)
	}
	all.print()
}

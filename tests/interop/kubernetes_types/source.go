package main

import (
	"archive/zip"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path"
	"strconv"
	"strings"
)

// A release is the source code of k8s.io/api and k8s.io/apimachinery at one version.
type release struct {
	modules  map[string]fs.FS // the files of each module
	packages map[string]*goPackage
}

type goPackage struct {
	path       string
	group      *string // the constant GroupName, if there is one
	types      map[string]*goType
	customJSON map[string]bool // the types that have a MarshalJSON method
}

type goType struct {
	in      *goPackage
	name    string
	expr    ast.Expr
	imports map[string]string // of its file
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func download(version string) *release {
	r := &release{modules: map[string]fs.FS{}, packages: map[string]*goPackage{}}
	for _, module := range []string{api, "k8s.io/apimachinery"} {
		command := exec.Command("go", "mod", "download", "-json", module+"@"+version)
		command.Dir = os.TempDir() // outside this module, whose go.sum must not change
		command.Stderr = os.Stderr
		output, err := command.Output()
		var result struct{ Zip, Sum, Error string }
		downloaded := json.Unmarshal(output, &result) == nil && result.Sum != ""
		// Go downloads a module that needs a newer compiler, but does not unpack it. Nothing is compiled here.
		if !downloaded || (err != nil && !strings.Contains(result.Error, "requires go >=")) {
			log.Fatalf("cannot download %s@%s: %v\n%s", module, version, err, output)
		}
		r.modules[module] = must(fs.Sub(must(zip.OpenReader(result.Zip)), module+"@"+version))
	}
	return r
}

// apiPackages returns the import path of each group and version.
func (r *release) apiPackages() (paths []string) {
	for _, file := range must(fs.Glob(r.modules[api], "*/v*/generated.proto")) {
		paths = append(paths, path.Join(api, path.Dir(file)))
	}
	return paths
}

func (r *release) load(importPath string) *goPackage {
	if p := r.packages[importPath]; p != nil {
		return p
	}
	p := &goPackage{path: importPath, types: map[string]*goType{}, customJSON: map[string]bool{}}
	r.packages[importPath] = p
	parts := strings.SplitN(importPath, "/", 3)
	if len(parts) < 3 || r.modules[parts[0]+"/"+parts[1]] == nil {
		log.Fatalf("a field has a type from %s, which is not downloaded", importPath)
	}
	files := r.modules[parts[0]+"/"+parts[1]]
	for _, name := range must(fs.Glob(files, path.Join(parts[2], "*.go"))) {
		if base := path.Base(name); !strings.HasSuffix(base, "_test.go") && !strings.Contains(base, "generated") {
			p.read(must(parser.ParseFile(token.NewFileSet(), name, must(fs.ReadFile(files, name)), parser.SkipObjectResolution)))
		}
	}
	return p
}

func (p *goPackage) read(file *ast.File) {
	imports := map[string]string{}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.ImportSpec:
			importPath := must(strconv.Unquote(node.Path.Value))
			if node.Name != nil {
				imports[node.Name.Name] = importPath
			} else {
				imports[path.Base(importPath)] = importPath
			}
		case *ast.TypeSpec:
			p.types[node.Name.Name] = &goType{p, node.Name.Name, node.Type, imports}
		case *ast.ValueSpec:
			if node.Names[0].Name == "GroupName" {
				group := must(strconv.Unquote(node.Values[0].(*ast.BasicLit).Value))
				p.group = &group
			}
		case *ast.FuncDecl:
			if node.Recv != nil && node.Name.Name == "MarshalJSON" {
				p.customJSON[typeName(node.Recv.List[0].Type)] = true
			}
			return false
		}
		return true
	})
}

// typeName returns T for T, *T and pkg.T, and "" for anything else.
func typeName(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.StarExpr:
		return typeName(expr.X)
	case *ast.SelectorExpr:
		return expr.Sel.Name
	}
	return ""
}

// resolve returns the declaration of a type that is named inside another one, or nil if it is built in.
func (r *release) resolve(inside *goType, expr ast.Expr) *goType {
	if selector, ok := expr.(*ast.SelectorExpr); ok {
		return r.load(inside.imports[typeName(selector.X)]).types[selector.Sel.Name]
	}
	return inside.in.types[typeName(expr)]
}

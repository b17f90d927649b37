package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"reflect"
	"strings"
)

const module = "github.com/proxyfleet/fleet/"

// source reads types from the Go files of the module. It keeps its errors, so that callers check once.
type source struct {
	files   map[string][]*ast.File // by folder
	schemas map[string]*schema     // by FOLDER.Type
	err     error
}

func newSource() *source {
	return &source{files: map[string][]*ast.File{}, schemas: map[string]*schema{}}
}

// scope is where a type is declared.
type scope struct {
	folder string
	file   *ast.File
}

func (s *source) fail(format string, args ...any) *schema {
	s.err = errors.Join(s.err, fmt.Errorf(format, args...))
	return &schema{}
}

// parse returns the files of a package, without its tests.
func (s *source) parse(folder string) []*ast.File {
	if files, ok := s.files[folder]; ok {
		return files
	}
	names, _ := filepath.Glob(folder + "/*.go") // a folder without files has no types
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		s.err = errors.Join(s.err, err)
		if err == nil {
			s.files[folder] = append(s.files[folder], file)
		}
	}
	return s.files[folder]
}

// find returns the declaration of FOLDER.Type, or nil.
func (s *source) find(name string) (*ast.GenDecl, scope) {
	folder, typeName, _ := strings.Cut(name, ".")
	for _, file := range s.parse(folder) {
		for _, decl := range file.Decls {
			if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.TYPE && d.Specs[0].(*ast.TypeSpec).Name.Name == typeName {
				return d, scope{folder, file}
			}
		}
	}
	return nil, scope{}
}

// named returns the schema of FOLDER.Type, or of a predeclared or foreign type. Each call for a struct returns the same value.
func (s *source) named(name string) *schema {
	if known := leaf(name); known != nil {
		return known
	}
	if known, ok := s.schemas[name]; ok {
		return known
	}
	decl, in := s.find(name)
	if decl == nil {
		return s.fail("the type %s is neither declared in this module nor named in func leaf", name)
	}
	spec := decl.Specs[0].(*ast.TypeSpec)
	object, ok := spec.Type.(*ast.StructType)
	if !ok {
		return s.of(spec.Type, in)
	}
	result := &schema{kind: "object", name: strings.ToUpper(spec.Name.Name[:1]) + spec.Name.Name[1:]}
	s.schemas[name] = result
	result.text = prose(decl.Doc.Text(), spec.Name.Name, jsonNames(object))
	s.addFields(result, object, in)
	return result
}

// leaf returns the schema of a type that is predeclared, belongs to another module, or encodes itself. It is nil for others.
func leaf(name string) *schema {
	known, ok := map[string]schema{
		"string":                   {kind: "string"},
		"bool":                     {kind: "boolean"},
		"int":                      {kind: "integer"},
		"uint":                     {kind: "integer"},
		"int32":                    {kind: "integer", format: "int32"},
		"int64":                    {kind: "integer", format: "int64"},
		"float64":                  {kind: "number", format: "double"},
		"time.Time":                {kind: "string", format: "date-time"},
		"proxy.Time":               {kind: "string", format: "date-time"},
		"proxy.Duration":           {kind: "string"},
		"manifest.Size":            {kind: "string"},
		"net/netip.Prefix":         {kind: "string"},
		"encoding/json.RawMessage": {kind: "object"},

		"k8s.io/apimachinery/pkg/util/intstr.IntOrString": {kind: "string"},
	}[name]
	switch {
	case ok:
		return &known
	case strings.HasPrefix(name, "k8s.io/api/"):
		return &schema{kind: "object"}
	}
	return nil
}

func (s *source) of(e ast.Expr, in scope) *schema {
	switch t := e.(type) {
	case *ast.StarExpr:
		return s.of(t.X, in)
	case *ast.ArrayType:
		return &schema{kind: "array", element: s.of(t.Elt, in)}
	case *ast.MapType:
		return &schema{kind: "object", element: s.of(t.Value, in)}
	case *ast.Ident:
		if types.Universe.Lookup(t.Name) != nil {
			return s.named(t.Name)
		}
		return s.named(in.folder + "." + t.Name)
	case *ast.SelectorExpr:
		return s.named(in.imported(types.ExprString(t.X)) + "." + t.Sel.Name)
	}
	return s.fail("%s: the type %s has no schema", in.folder, types.ExprString(e))
}

// imported returns the folder of an imported package, or its path if it belongs to another module.
func (in scope) imported(name string) string {
	for _, spec := range in.file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		if spec.Name == nil && path.Base(imported) == name || spec.Name != nil && spec.Name.Name == name {
			return strings.TrimPrefix(imported, module)
		}
	}
	return name
}

// addFields adds the fields that encoding/json writes.
func (s *source) addFields(to *schema, object *ast.StructType, in scope) {
	names, comments := jsonNames(object), commentsOf(object)
	for _, f := range object.Fields.List {
		name, options := tagOf(f)
		optional := strings.Contains(options, "omit") || strings.Contains(f.Doc.Text(), "+optional")
		switch {
		case len(f.Names) == 0:
			embedded := s.of(f.Type, in)
			to.embedded = append(to.embedded, embedded)
			for _, promoted := range embedded.fields {
				promoted.required = promoted.required && !optional
				to.fields = append(to.fields, promoted)
			}
		case name != "" && name != "-":
			c := comments[f.Names[0].Name]
			to.fields = append(to.fields, field{
				name: name, text: prose(c.text, c.subject, names), schema: s.of(f.Type, in), required: !optional, bounds: bounds(f.Doc.Text()),
			})
		}
	}
}

func tagOf(f *ast.Field) (name, options string) {
	if f.Tag != nil {
		name, options, _ = strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
	}
	return name, options
}

// jsonNames maps the Go names of fields to those in JSON.
func jsonNames(object *ast.StructType) map[string]string {
	names := map[string]string{}
	for _, f := range object.Fields.List {
		if name, _ := tagOf(f); name != "" && len(f.Names) > 0 {
			names[f.Names[0].Name] = name
		}
	}
	return names
}

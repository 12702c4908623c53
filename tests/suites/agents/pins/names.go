// Prints the public names of the Go package in a folder, with their types, as facts for testkit::pins.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"strings"
)

// text is a type without the names of parameters, which callers do not see.
func text(of ast.Expr) string {
	function, ok := of.(*ast.FuncType)
	if !ok {
		return types.ExprString(of)
	}
	list := func(fields *ast.FieldList) string {
		var all []string
		for i := 0; fields != nil && i < len(fields.List); i++ {
			for n := 0; n == 0 || n < len(fields.List[i].Names); n++ {
				all = append(all, text(fields.List[i].Type))
			}
		}
		return "(" + strings.Join(all, ", ") + ")"
	}
	return "func" + list(function.Params) + " " + list(function.Results)
}

func members(owner string, fields *ast.FieldList, demanded bool) {
	fmt.Println(owner)
	for _, field := range fields.List {
		if len(field.Names) == 0 {
			fmt.Printf("%s: embeds %s\n", owner, text(field.Type))
		}
		for _, name := range field.Names {
			fmt.Printf("%s.%s: %s\n", owner, name, text(field.Type))
			if demanded {
				fmt.Printf("%s needs %s\n", owner, name)
			}
		}
	}
}

func describe(node ast.Node) bool {
	switch of := node.(type) {
	case *ast.FuncDecl:
		owner := ""
		if of.Recv != nil {
			owner = text(of.Recv.List[0].Type) + "."
		}
		if owner == "" || ast.IsExported(strings.TrimPrefix(owner, "*")) {
			fmt.Printf("%s%s: %s\n", owner, of.Name, text(of.Type))
		}
	case *ast.TypeSpec:
		switch kind := of.Type.(type) {
		case *ast.StructType:
			members(of.Name.Name, kind.Fields, false)
		case *ast.InterfaceType:
			members(of.Name.Name, kind.Methods, true)
		default:
			fmt.Printf("%s: type %s\n", of.Name, text(kind))
		}
	case *ast.ValueSpec:
		for i, name := range of.Names {
			fmt.Println(name)
			if of.Type != nil {
				fmt.Printf("%s: %s\n", name, text(of.Type))
			}
			if i < len(of.Values) {
				if value, ok := of.Values[i].(*ast.BasicLit); ok {
					fmt.Printf("%s = %s\n", name, value.Value)
				}
			}
		}
	default:
		return true
	}
	return false
}

func main() {
	source := func(file fs.FileInfo) bool { return !strings.HasSuffix(file.Name(), "_test.go") }
	packages, err := parser.ParseDir(token.NewFileSet(), os.Args[1], source, 0)
	if err != nil {
		log.Fatal(err)
	}
	for name, found := range packages {
		fmt.Println("package", name)
		ast.PackageExports(found)
		ast.Inspect(found, describe)
	}
}

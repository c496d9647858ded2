package main

import (
	"go/ast"
	"go/constant"
	"go/types"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/passes/inspect"
	"golang.org/x/tools/go/analysis/passes/printf"
	"golang.org/x/tools/go/ast/inspector"
	"golang.org/x/tools/go/types/typeutil"
)

// newline is a check that Go 1.26 has in its printf analyzer, but our version of x/tools does not.
var newline = &analysis.Analyzer{
	Name:     "newline",
	Doc:      "check for a redundant newline at the end of a call of Println or its wrappers",
	Requires: []*analysis.Analyzer{inspect.Analyzer, printf.Analyzer},
	Run:      findRedundantNewlines,
}

func findRedundantNewlines(pass *analysis.Pass) (any, error) {
	wrappers := pass.ResultOf[printf.Analyzer].(*printf.Result)
	for call := range inspector.All[*ast.CallExpr](pass.ResultOf[inspect.Analyzer].(*inspector.Inspector)) {
		fn, ok := typeutil.Callee(pass.TypesInfo, call).(*types.Func)
		if !ok || !strings.HasSuffix(fn.Name(), "ln") || wrappers.Kind(fn) != printf.KindPrint ||
			len(call.Args) < fn.Signature().Params().Len() {
			continue
		}
		last := pass.TypesInfo.Types[call.Args[len(call.Args)-1]].Value
		if last != nil && last.Kind() == constant.String && strings.HasSuffix(constant.StringVal(last), "\n") {
			pass.ReportRangef(call, "%s arg list ends with redundant newline", fn.FullName())
		}
	}
	return nil, nil
}

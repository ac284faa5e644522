package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"io"
	"regexp"
	"slices"
	"strings"
)

// metric is a metric as the source defines it.
type metric struct {
	name, help string
	labels     []string
	definedBy  string // the function or the type of options
}

var metricName = regexp.MustCompile(`^[a-z_]+$`)

// listMetrics writes a list of all metrics. They are read from the source, because a running
// process has only the metrics of the features that it uses.
func listMetrics(w io.Writer, root string) error {
	files, err := filesWith(root, `/client_golang/prometheus"`)
	if err != nil {
		return err
	}
	var all []metric
	for _, file := range files {
		all = append(all, metricsIn(file)...)
	}
	slices.SortStableFunc(all, func(a, b metric) int { return strings.Compare(a.subject(), b.subject()) })
	for _, m := range all {
		series := m.name
		if m.labels != nil {
			series += "{" + strings.Join(m.labels, ",") + "}"
		}
		fmt.Fprintf(w, "- `%s` (%s): %s\n", series, m.kind(), escape(m.help))
	}
	return nil
}

// metricsIn finds a file's metrics. A definition is either Prometheus' options with a Name and a
// Help, or a call whose first arguments are a name and a help text that ends in a period.
func metricsIn(file *ast.File) (found []metric) {
	prefix := "kuberelay_"
	if file.Name.Name == "gossip" { // its constructors add a subsystem
		prefix += "gossip_"
	}
	variables := map[string]ast.Expr{}
	for node := range ast.Preorder(file) {
		var m metric
		switch n := node.(type) {
		case *ast.AssignStmt:
			variables[types.ExprString(n.Lhs[0])] = n.Rhs[0]
		case *ast.CompositeLit:
			m = metric{name: fieldOf(n, "Name"), help: fieldOf(n, "Help"), definedBy: types.ExprString(n.Type)}
		case *ast.CallExpr:
			if len(n.Args) >= 2 {
				m = metric{name: stringOf(n.Args[0]), help: stringOf(n.Args[1]), labels: labelsOf(n, variables), definedBy: types.ExprString(n.Fun)}
			}
		}
		if metricName.MatchString(m.name) && strings.HasSuffix(m.help, ".") {
			m.name = prefix + strings.TrimPrefix(m.name, prefix)
			found = append(found, m)
		}
	}
	return found
}

// labelsOf returns the labels of a metric that a call defines. They are the strings in the called
// closure, and those in the arguments after the help text.
func labelsOf(call *ast.CallExpr, variables map[string]ast.Expr) (labels []string) {
	for _, expr := range append([]ast.Expr{call.Fun}, call.Args[2:]...) {
		if value := variables[types.ExprString(expr)]; value != nil {
			expr = value
		}
		for node := range ast.Preorder(expr) {
			if label := stringOf(node); label != "" {
				labels = append(labels, label)
			}
		}
	}
	return labels
}

// subject is the first word of the name after the prefix. Metrics of one subject stay in the order
// of the source.
func (m metric) subject() string { return strings.Split(m.name, "_")[1] }

// kind relies on Prometheus' rule that the names of counters, and no others, end in _total.
func (m metric) kind() string {
	switch {
	case strings.HasSuffix(m.name, "_total"):
		return "counter"
	case strings.Contains(strings.ToLower(m.definedBy), "histogram"):
		return "histogram"
	}
	return "gauge"
}

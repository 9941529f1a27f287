package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"sigs.k8s.io/yaml"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
)

// result is the output of a command. json and yaml output has data. A table has the lines of head, the rows, and the
// lines of tail.
type result struct {
	data any      // a struct or a slice of structs with json tags
	head []string // text for people
	rows any      // a slice of structs with col tags; nil: data, if that is a slice
	tail []string
	// text replaces head, rows and tail, and is not folded. names replaces the names of the rows.
	text  string
	names []string
}

// Data returns a result of data with json tags. For people, a slice is a table by its col tags, and other data is
// not shown.
func Data(data any) *Result { return &result{data: data} }

// Text returns a result whose text for people is already laid out. names are the lines for -o name.
func Text(data any, text string, names ...string) *Result {
	return &result{data: data, rows: []struct{}{}, text: text, names: names}
}

// said returns a result that is a sentence.
func said(data any, format string, args ...any) *result {
	return &result{data: data, head: []string{fmt.Sprintf(format, args...)}, rows: []struct{}{}}
}

// done returns the outcome of an operation. r reports success, so done drops it if the operation failed as a whole.
func done(r *result, err error) (*result, error) {
	if err != nil && !ops.Partial.Is(err) {
		return nil, err
	}
	return r, err
}

// Print writes a result in the format of --output.
func (in *input) Print(r *result) error {
	if r == nil {
		return nil
	}
	out := bufio.NewWriter(in.Stdout) // a system call for each line would take most of the time of a long list
	show := *in
	show.Stdout = out
	show.write(r)
	return out.Flush()
}

// checkOutput returns an error if output is not a value of --output.
func checkOutput(output string) error {
	if !slices.Contains(outputs, output) && output != "text" { // the doctor's word for table
		return usage("--output %q: want table, wide, json, yaml or name", output)
	}
	return nil
}

func (in *input) write(r *result) {
	if in.Observe != nil {
		in.Observe(r.data)
	}
	rows := r.rows
	if rows == nil && reflect.ValueOf(r.data).Kind() == reflect.Slice {
		rows = r.data
	}
	switch in.output {
	case "json":
		writeJSON(in.Stdout, r.data, in.watch > 0)
	case "yaml":
		var text bytes.Buffer
		writeJSON(&text, r.data, true)
		out, err := yaml.JSONToYAML(text.Bytes())
		if err != nil {
			panic(err) // data consists of plain structs
		}
		_, _ = in.Stdout.Write(out) // a closed pipe ends the process
	case "name":
		for _, name := range append(r.names, namesOf(r.data, rows)...) {
			fmt.Fprintln(in.Stdout, shell.Clean(name))
		}
	default:
		fmt.Fprint(in.Stdout, in.aimed(shell.CleanLines(r.text)))
		in.say(r.head)
		t := in.table(rows)
		for _, c := range t.columns {
			for i := 0; c.command && i < len(c.cells); i++ {
				c.cells[i] = in.aimed(c.cells[i])
			}
		}
		t.colour = in.Colour
		t.write(in.Stdout, in.Width)
		in.say(r.tail)
	}
}

// say writes sentences, folded to the width of the terminal.
func (in *input) say(lines []string) {
	for _, line := range lines {
		for _, part := range fold(in.aimed(shell.Clean(line)), in.Width) {
			if in.Colour && strings.HasPrefix(line, "  problem ") {
				part = amber + part + plain
			}
			fmt.Fprintln(in.Stdout, part)
		}
	}
}

// table returns rows as a table for this run. Only a terminal gets times with their zone.
func (in *input) table(rows any) table {
	t := tableOf(rows, in.output == "wide")
	for i, c := range t.columns {
		if in.Terminal && c.zoned != nil {
			t.columns[i].cells = c.zoned
		}
	}
	return t
}

// lines returns rows formatted as a table.
func (in *input) lines(rows any) []string {
	var out strings.Builder
	t := in.table(rows)
	t.write(&out, in.Width)
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
}

func writeJSON(w io.Writer, v any, oneLine bool) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if !oneLine {
		enc.SetIndent("", "  ")
	}
	if err := enc.Encode(v); err != nil {
		fmt.Fprintln(&text, err) // data consists of plain structs
	}
	_, _ = w.Write(escapeControls(text.Bytes())) // a closed pipe ends the process
}

// escapeControls escapes the characters that JSON allows in a string, but that act in a terminal or are not allowed in
// YAML. Any client can put them into the name of its group or into its client id.
func escapeControls(text []byte) []byte {
	needsEscape := func(r rune) bool { return 0x7f <= r && r <= 0x9f || r == 0xfffe || r == 0xffff }
	var out []byte
	for {
		at := bytes.IndexFunc(text, needsEscape)
		if at < 0 {
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[at:])
		out, text = fmt.Appendf(append(out, text[:at]...), `\u%04x`, r), text[at+size:]
	}
}

// Escape sequences of terminals.
const (
	red   = "\x1b[31m"
	amber = "\x1b[33m"
	plain = "\x1b[0m"
)

// column is a column of a table.
type column struct {
	zoned   []string // the cells for a terminal, if they are times
	head    string
	cells   []string
	command bool // its values are commands to paste
	bad     bool // any value in it is a problem
	address bool // of a broker, so the value down is a problem
	drop    int  // order in which columns are left out on a narrow terminal, 1 first; 0 for never
}

// table is text in columns.
type table struct {
	columns []column
	rows    int
	colour  bool
}

// colTag is a parsed field tag `col:"HEAD,wide,name,bad,command,drop=1"`.
type colTag struct {
	head                     string
	wide, name, bad, command bool
	drop                     int
}

func tagOf(f reflect.StructField) (colTag, bool) {
	text, ok := f.Tag.Lookup("col")
	if !ok {
		return colTag{}, false
	}
	parts := strings.Split(text, ",")
	t := colTag{head: parts[0]}
	for _, p := range parts[1:] {
		key, value, _ := strings.Cut(p, "=")
		switch key {
		case "wide":
			t.wide = true
		case "name":
			t.name = true
		case "bad":
			t.bad = true
		case "command":
			t.command = true
		case "drop":
			t.drop, _ = strconv.Atoi(value)
		}
	}
	return t, true
}

// tableOf makes a table from a slice of structs. It leaves out columns without values.
func tableOf(rows any, wide bool) table {
	v := reflect.ValueOf(rows)
	if !v.IsValid() || v.Kind() != reflect.Slice || v.Len() == 0 {
		return table{}
	}
	t := table{rows: v.Len()}
	for _, f := range reflect.VisibleFields(v.Type().Elem()) {
		tag, ok := tagOf(f)
		if !ok || tag.wide && !wide {
			continue
		}
		c := column{head: tag.head, drop: tag.drop, bad: tag.bad, command: tag.command, address: tag.head == "ADDRESS"}
		filled := false
		for i := range v.Len() {
			text := cell(v.Index(i).FieldByIndex(f.Index))
			filled = filled || text != "-"
			c.cells = append(c.cells, text)
			if at, isTime := timeOf(v.Index(i).FieldByIndex(f.Index)); isTime {
				c.zoned = append(c.zoned, at)
			}
		}
		if filled || tag.drop == 0 {
			t.columns = append(t.columns, c)
		}
	}
	return t
}

// timeOf returns a field that is a time with its zone.
func timeOf(v reflect.Value) (text string, isTime bool) {
	if v.Type() != reflect.TypeFor[time.Time]() {
		return "", false
	}
	return v.Interface().(time.Time).Local().Format(zonedDate), true
}

// cell returns a value as text, without control characters.
func cell(v reflect.Value) string {
	if v.Kind() == reflect.Pointer && v.IsNil() || v.Kind() == reflect.Interface && v.IsNil() {
		return "-"
	}
	if t, ok := v.Interface().(time.Time); ok {
		return t.Local().Format("2006-01-02 15:04")
	}
	if s, ok := v.Interface().(fmt.Stringer); ok {
		return shell.Clean(s.String())
	}
	if v.Kind() == reflect.Slice {
		parts := make([]string, v.Len())
		for i := range parts {
			parts[i] = cell(v.Index(i))
		}
		if len(parts) == 0 {
			return "-"
		}
		return strings.Join(parts, ", ")
	}
	if v.Kind() == reflect.Bool {
		return map[bool]string{true: "yes", false: "-"}[v.Bool()]
	}
	text := shell.Clean(fmt.Sprint(v.Interface()))
	if text == "" {
		return "-"
	}
	return text
}

// namesOf returns the name of the one thing that data describes, or else the names of the rows.
func namesOf(data, rows any) []string {
	if list, ok := data.([]string); ok {
		return list
	}
	if v := reflect.Indirect(reflect.ValueOf(data)); v.Kind() == reflect.Struct {
		one := reflect.Append(reflect.Zero(reflect.SliceOf(v.Type())), v)
		if own := names(one.Interface()); len(own) > 0 {
			return own
		}
	}
	return names(rows)
}

func names(rows any) []string {
	v := reflect.ValueOf(rows)
	if !v.IsValid() || v.Kind() != reflect.Slice {
		return nil
	}
	var out []string
	for _, f := range reflect.VisibleFields(v.Type().Elem()) {
		if tag, ok := tagOf(f); ok && tag.name {
			for i := range v.Len() {
				out = append(out, cell(v.Index(i).FieldByIndex(f.Index)))
			}
		}
	}
	return out
}

// widestPadded is the width beyond which a cell in a pipe only shifts the rest of its own row. Otherwise one long list
// would add its length to each row.
const widestPadded = 100

func (c *column) width() int { return c.widthUpTo(math.MaxInt) }

// widthUpTo returns the width of the column without the cells that are wider than limit.
func (c *column) widthUpTo(limit int) int {
	w := columns(c.head)
	for _, s := range c.cells {
		if n := columns(s); n <= limit {
			w = max(w, n)
		}
	}
	return w
}

const gap = 2

func (t *table) width() int {
	w := -gap
	for i := range t.columns {
		w += t.columns[i].width() + gap
	}
	return w
}

// narrowest is the width below which each row is printed as a block of lines.
const narrowest = 60

// write prints the table. If it is wider than width, it leaves out columns in the order of their drop number, and then
// shortens the widest cells. Columns with problems stay. Width 0 means no limit.
func (t *table) write(w io.Writer, width int) {
	if t.rows == 0 {
		return
	}
	if width > 0 && width < narrowest && t.width() > width {
		t.writeBlocks(w, width)
		return
	}
	for width > 0 && t.width() > width {
		next := -1
		for i, c := range t.columns {
			if c.drop > 0 && !c.bad && (next < 0 || c.drop < t.columns[next].drop) {
				next = i
			}
		}
		if next < 0 {
			t.cut(width)
			break
		}
		t.columns = slices.Delete(t.columns, next, next+1)
	}
	widths := make([]int, len(t.columns))
	heads := make([]string, len(t.columns))
	for i := range t.columns {
		widths[i], heads[i] = t.columns[i].width(), t.columns[i].head
		if width == 0 {
			widths[i] = t.columns[i].widthUpTo(widestPadded)
		}
	}
	t.writeRow(w, heads, widths, false)
	for row := range t.rows {
		cells := make([]string, len(t.columns))
		for i := range t.columns {
			cells[i] = t.columns[i].cells[row]
		}
		t.writeRow(w, cells, widths, t.colour)
	}
}

func (t *table) writeRow(w io.Writer, cells []string, widths []int, colour bool) {
	var line strings.Builder
	for i, c := range cells {
		if colour && (t.columns[i].bad && c != "-" || t.columns[i].address && c == down) {
			line.WriteString(amber + c + plain)
		} else {
			line.WriteString(c)
		}
		line.WriteString(strings.Repeat(" ", max(widths[i]-columns(c), 0)+gap))
	}
	fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
}

// cut shortens the widest column until the table fits.
func (t *table) cut(width int) {
	for t.width() > width {
		widest := 0
		for i := range t.columns {
			if t.columns[i].width() > t.columns[widest].width() {
				widest = i
			}
		}
		c := &t.columns[widest]
		room := c.width() - (t.width() - width)
		room = max(room, 4)
		before := c.width()
		c.head = shorten(c.head, room)
		for i := range c.cells {
			c.cells[i] = shorten(c.cells[i], room)
		}
		if c.width() >= before {
			return
		}
	}
}

func (t *table) writeBlocks(w io.Writer, width int) {
	label := 0
	for i := range t.columns {
		label = max(label, columns(t.columns[i].head))
	}
	for row := range t.rows {
		if row > 0 {
			fmt.Fprintln(w)
		}
		for _, c := range t.columns {
			if c.cells[row] != "-" {
				fmt.Fprintf(w, "%-*s  %s\n", label, strings.ToLower(c.head), shorten(c.cells[row], max(width-label-gap, 8)))
			}
		}
	}
}

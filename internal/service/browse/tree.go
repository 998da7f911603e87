package browse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/grep"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
)

// A large value is divided into folded parts, so that memory and time depend only on what is unfolded.
const (
	partBytes = 32 << 10
	partItems = 1000
)

// node is a JSON value in the foldable tree that shows one record. A large value is split into parts: child nodes that
// each hold some consecutive members, elements or text of it.
type node struct {
	parent *node
	label  string
	field  // the value and its path; in a part, those of the whole value

	part    bool
	content []byte // the value without its brackets or quotes; in a part, only its own run
	first   int    // in a part, the index of its first member or element within the whole value

	unfolded bool
	children []*node // nil while the node is folded
}

func newNode(parent *node, label string, f field) *node {
	n := &node{parent: parent, label: label, field: f, content: f.value}
	if f.value[0] == '"' || isContainer(f.value) {
		n.content = inside(f.value)
	}
	return n
}

// newTree returns the root of a record, with as much unfolded as is cheap. A line that is not
// JSON becomes one text.
func newTree(record []byte) *node {
	const maxDepth, maxNodes = 10, 2000
	root := &node{field: field{value: record, text: true}, content: record}
	if value := jsonValue(record); value != nil {
		root = newNode(nil, "", field{value: value})
	}
	nodes, textBytes := 0, 0
	level := []*node{root}
	for range maxDepth {
		var next []*node
		for _, n := range level {
			large := n.hasItems() || len(n.content) > 100
			if large && (nodes > maxNodes || textBytes > 8*partBytes) || n.part && n != n.parent.children[0] {
				continue
			}
			n.unfold()
			if n.children == nil {
				textBytes += len(n.content)
			}
			nodes += len(n.children)
			next = append(next, n.children...)
		}
		level = next
	}
	return root
}

func (n *node) hasItems() bool { return !n.text && isContainer(n.value) }
func (n *node) isString() bool { return !n.text && n.value[0] == '"' }

func (n *node) fold() { n.unfolded, n.children = false, nil }

func (n *node) unfold() {
	n.unfolded, n.children = true, nil
	if !n.part {
		n.divide()
	}
	if n.children != nil || !n.hasItems() {
		return
	}
	byLabel := map[string]*node{}
	for it := range items(n.content) {
		label := fmt.Sprintf("[%d]", n.first+len(n.children))
		f := field{path: cmp.Or(n.path, ".") + label, anyPath: cmp.Or(n.anyPath, ".") + "[]", value: it.value, shadowed: n.shadowed}
		if it.key != nil {
			label = unquote(abridge(nil, it.key, maxLiteral))
			step := ui.Visible(filter.KeyPath(label))
			f.path, f.anyPath = n.path+step, n.anyPath+step
		}
		if earlier := byLabel[label]; earlier != nil {
			earlier.shadowed = true
		}
		byLabel[label] = newNode(n, label, f)
		n.children = append(n.children, byLabel[label])
	}
}

// divide makes the parts of a large value its children.
func (n *node) divide() {
	start := 0
	add := func(end, first int, label string) {
		n.children = append(n.children, &node{parent: n, label: label, field: n.field, part: true, content: n.content[start:end], first: first})
		start = end
	}
	if n.hasItems() {
		count := 0
		for it := range items(n.content) {
			count++
			if count%partItems == 0 || it.end == len(n.content) {
				first := len(n.children) * partItems
				add(it.end, first, fmt.Sprintf("items %d to %d", first, count-1))
			}
		}
	} else {
		for start < len(n.content) {
			add(start+stringPrefix(n.content[start:], partBytes), 0, fmt.Sprintf("from byte %d", start))
		}
	}
	if len(n.children) == 1 {
		n.children = nil
	}
}

// tree is the panel that shows one record as foldable JSON.
type tree struct {
	panel
	root  *node
	nodes []*node // nodes[i] is the node that line i of the panel shows
}

// openRecord shows the selected record as a tree.
func (m *Model) openRecord() {
	m.pause()
	m.withRecord(func(r *row, record []byte) Update {
		t := &tree{root: newTree(record)}
		t.title = Line{styled("Record "+r.name(), strong), styled("  "+r.Origin.Name+"  "+ui.Bytes(int64(r.size))+"  ", faint), styled(r.problem(), failure)}
		t.keys = "Enter fold, f filter, x exclude, a column, t top, r related, y copy, Esc back"
		if !r.valid && !jsonl.IsBlank(record) {
			t.title = append(t.title, plain(fmt.Sprint(": ", jsonl.CheckText(record))))
		}
		t.selects, t.layout, t.reveal = true, t.layoutLines, t.unfoldMatch
		t.press = func(key string) bool { return t.pressFoldKey(key) || m.pressOnField(key, t.nodes[t.cursor].field) }
		return func() {
			m.open(&t.panel)
			t.cursor = len(t.lines) - 1
			if m.search == nil || !t.find(m.search, after) {
				t.cursor = 0
			}
		}
	})
}

func (t *tree) layoutLines(width int) []Line {
	t.lines, t.nodes = nil, nil
	for _, n := range t.root.children {
		t.add(n, 0, width)
	}
	if t.lines == nil {
		t.add(t.root, 0, width)
	}
	return t.lines
}

// add appends the lines of a node and of its children.
func (t *tree) add(n *node, depth, width int) {
	indent := min(2*depth, width/2)
	put := func(spans ...Span) { t.lines, t.nodes = append(t.lines, spans), append(t.nodes, n) }
	label, style := styled(n.label+": ", keyword), Style{}
	if n.part {
		label.Style = faint
	} else if n.parent == nil {
		label = Span{}
	}
	if !n.text {
		style = styleOf(n.value)
	}
	decode := func(content []byte) string {
		content = grep.DropColors(nil, content)
		if n.isString() {
			content = jsonl.AppendUnescaped(nil, content)
		} else if n.hasItems() {
			content = recordfmt.AppendReadable(nil, content)
		}
		return string(content)
	}

	// The preview has at least a line of text, even if each character is an escape.
	end := stringPrefix(n.content, 6*width)
	preview := decode(n.content[:end])
	multiline := strings.Contains(preview, "\n")
	if !n.part && len(n.content) < len(n.value) {
		preview = string(n.value[:1]) + preview + string(n.value[len(n.value)-1:])
	}
	value := styled(strings.NewReplacer("\r\n", "↵", "\n", "↵", "\t", "    ").Replace(preview), style)
	short := end == len(n.content) && !multiline && indent+2+label.Width()+value.Width() <= width
	switch {
	case short && (!n.hasItems() || jsonl.IsBlank(n.content)):
		put(spaces(indent+2), label, value)
	case !n.unfolded:
		put(spaces(indent), styled("▸ ", faint), label, value)
	case n.children != nil:
		put(spaces(indent), styled("▾ ", faint), label)
		for _, child := range n.children {
			t.add(child, depth+1, width)
		}
	default:
		put(spaces(indent), styled("▾ ", faint), label)
		for _, line := range textLines(decode(n.content), style) {
			for _, part := range line.wrap(width - indent - 4) {
				put(append(Line{spaces(indent + 4)}, part...)...)
			}
		}
	}
}

func (t *tree) unfoldMatch(s *search) bool {
	n := t.nodes[t.cursor]
	if n.unfolded || firstMatch(s.grep, n.content) < 0 {
		return false
	}
	n.unfold()
	t.relayout(t.width)
	return true
}

func (t *tree) pressFoldKey(key string) bool {
	n := t.nodes[t.cursor]
	next := slices.Index(t.nodes, n) + 1
	expanded := n.children != nil || next < len(t.nodes) && t.nodes[next] == n
	switch {
	case key != "Enter" && key != "Left" && key != "Right":
		return false
	case expanded && key != "Right":
		n.fold()
	case !expanded && key != "Left":
		n.unfold()
	case key == "Left" && n.parent != nil && n.parent != t.root:
		n = n.parent
	}
	t.relayout(t.width)
	t.cursor = max(0, slices.Index(t.nodes, n))
	return true
}

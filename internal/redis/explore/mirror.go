package explore

import (
	"hash/maphash"
	"math/bits"
	"reflect"
	"slices"
	"unsafe"
)

// A mirror copies a client and takes its fingerprint by reflection. So package client needs no code for
// either, and a field that is added there cannot be forgotten here.
type mirror map[reflect.Type]*layout

// role is what is special about a field.
type role uint8

const (
	ignored role = 1 + iota // it is no state: copies share it, and no fingerprint has it
	fixed                   // it never changes, so copies share it
	implied                 // it follows from where it is found, so no fingerprint has it
	perNode                 // it is a slice with an element for each node
	ofNode                  // it is the node that its struct is about
)

var roles = map[string]role{
	"Machine.cfg": ignored, "Machine.host": ignored, "Machine.OnValidity": ignored, "Machine.effects": ignored, "Machine.blocked": ignored,
	"Attempt.cfg": ignored, "Attempt.Caller": ignored, "Fault.Err": ignored, "StandaloneOp.Done": ignored,
	"retryState.lastVerdict": ignored, // it only words errors

	"Call.Connection": ignored, "NodeInfo.Connection": ignored, // nil in the checked mode

	"Call.Ops": fixed, "Outcome.Holder": fixed, "Outcome.Fault": fixed,
	"Message.Node": implied, "Batch.link": implied,
	"Attempt.nodes": perNode, "machine.batches": perNode,
	"Link.node": ofNode, "staleKey.node": ofNode,
}

// layout has the fields of a type, and of the structs within it.
type layout struct {
	typ    reflect.Type
	size   uintptr
	fields []field
	// target tells that pointers lead to values of the type. caller tells that it is client.Attempt.
	target, caller bool
}

type field struct {
	typ          reflect.Type
	kind         reflect.Kind // Invalid for a run of numbers and booleans
	role         role
	offset, size uintptr
	key, elem    *layout
}

func (m mirror) layout(t reflect.Type) *layout {
	if m[t] == nil {
		m[t] = &layout{typ: t, size: t.Size(), caller: t.Name() == "Attempt"}
		m.add(m[t], t, 0, 0)
	}
	return m[t]
}

func (m mirror) add(l *layout, t reflect.Type, offset uintptr, r role) {
	f := field{typ: t, kind: t.Kind(), role: r, offset: offset, size: t.Size()}
	switch {
	case r == ignored:
		return
	case r == ofNode: // first, because it says where the other fields count
		l.fields = slices.Insert(l.fields, 0, f)
		return
	case f.kind == reflect.Struct:
		for inner := range t.Fields() {
			m.add(l, inner.Type, offset+inner.Offset, roles[t.Name()+"."+inner.Name])
		}
		return
	case f.kind == reflect.Pointer, f.kind == reflect.Slice:
		f.elem = m.layout(t.Elem())
		f.elem.target = f.elem.target || f.kind == reflect.Pointer
	case f.kind == reflect.Map:
		f.key, f.elem = m.layout(t.Key()), m.layout(t.Elem())
	case f.kind <= reflect.Float64:
		f.kind = reflect.Invalid
		if n := len(l.fields); n > 0 {
			if last := &l.fields[n-1]; last.kind == f.kind && last.role == r && last.offset+last.size == offset {
				last.size += f.size
				return
			}
		}
	case f.kind != reflect.String:
		panic("explore: cannot copy the " + t.String() + " in " + l.typ.String())
	}
	l.fields = append(l.fields, f)
}

// header is a slice of any type.
type header struct {
	data     unsafe.Pointer
	len, cap int
}

func (h header) at(i int, l *layout) unsafe.Pointer { return unsafe.Add(h.data, uintptr(i)*l.size) }

// boxed returns a pointer to a shallow copy of v.
func boxed(v reflect.Value) reflect.Value {
	box := reflect.New(v.Type())
	box.Elem().Set(v)
	return box
}

// clone returns a copy that shares nothing with v that can change.
func (m mirror) clone(v machine) machine {
	c := copier{make([]unsafe.Pointer, 0, 32), make([]unsafe.Pointer, 0, 32)}
	c.detach(unsafe.Pointer(&v), m.layout(reflect.TypeFor[machine]()))
	return v
}

// copier knows what was copied, and where to.
type copier struct{ from, to []unsafe.Pointer }

// detach makes a deep copy of a shallow one.
func (c *copier) detach(value unsafe.Pointer, l *layout) {
	for i := range l.fields {
		f := &l.fields[i]
		switch p := unsafe.Add(value, f.offset); {
		case f.elem == nil, f.role == fixed, *(*unsafe.Pointer)(p) == nil:
		case f.kind == reflect.Pointer:
			*(*unsafe.Pointer)(p) = c.pointer(*(*unsafe.Pointer)(p), f.elem)
		case f.kind == reflect.Slice:
			*(*header)(p) = c.slice((*header)(p), f)
		default:
			old, fresh := reflect.NewAt(f.typ, p).Elem(), reflect.MakeMap(f.typ)
			for entry := old.MapRange(); entry.Next(); {
				elem := boxed(entry.Value())
				c.detach(elem.UnsafePointer(), f.elem)
				fresh.SetMapIndex(entry.Key(), elem.Elem())
			}
			old.Set(fresh)
		}
	}
}

func (c *copier) pointer(old unsafe.Pointer, l *layout) unsafe.Pointer {
	if i := slices.Index(c.from, old); i >= 0 {
		return c.to[i]
	}
	return c.moved(old, boxed(reflect.NewAt(l.typ, old).Elem()).UnsafePointer(), l)
}

func (c *copier) slice(old *header, f *field) header {
	if old.len == 0 {
		return header{}
	}
	v := reflect.MakeSlice(f.typ, old.len, old.len)
	reflect.Copy(v, reflect.NewAt(f.typ, unsafe.Pointer(old)).Elem())
	fresh := header{v.UnsafePointer(), old.len, old.len}
	for i := range old.len {
		c.moved(old.at(i, f.elem), fresh.at(i, f.elem), f.elem)
	}
	return fresh
}

func (c *copier) moved(from, to unsafe.Pointer, l *layout) unsafe.Pointer {
	if l.target {
		c.from, c.to = append(c.from, from), append(c.to, to)
	}
	c.detach(to, l)
	return to
}

// sum stands for a value. Two values have the same by a chance of one in 2^64.
type sum uint64

var seed = maphash.MakeSeed()

func sumOf[T comparable](v T) sum { return sum(maphash.Comparable(seed, v)) }

func (s *sum) add(x sum) {
	*s = sum(bits.RotateLeft64(uint64(*s+1)*0x9e3779b97f4a7c15, 31)+uint64(x)) * 0xbf58476d1ce4e5b9
	*s ^= *s >> 29
}

// fingerprint has a sum for all that is about each node, and one for the rest. If nodes change
// places, so do their sums.
type fingerprint struct {
	rest  sum
	nodes [maxNodes]sum
}

func (m mirror) fingerprint(v *machine) fingerprint {
	var r reader
	r.read(&r.rest, unsafe.Pointer(v), m.layout(reflect.TypeFor[machine]()))
	return r.fingerprint
}

// reader reads each attempt once. Further pointers to it count as its number.
type reader struct {
	fingerprint
	attempts []unsafe.Pointer
}

func (r *reader) read(s *sum, value unsafe.Pointer, l *layout) {
	for i := range l.fields {
		f := &l.fields[i]
		switch p := unsafe.Add(value, f.offset); {
		case f.role == implied:
		case f.role == ofNode:
			s = &r.nodes[*(*int)(p)]
		case f.kind == reflect.Invalid:
			s.add(sum(maphash.Bytes(seed, unsafe.Slice((*byte)(p), f.size))))
		case f.kind == reflect.String:
			s.add(sum(maphash.String(seed, *(*string)(p))))
		case f.kind == reflect.Pointer:
			r.pointer(s, *(*unsafe.Pointer)(p), f.elem)
		case f.kind == reflect.Slice:
			r.slice(s, *(*header)(p), f)
		default:
			var all sum // in any order
			for entry := reflect.NewAt(f.typ, p).Elem().MapRange(); entry.Next(); {
				var one sum
				r.read(&one, boxed(entry.Key()).UnsafePointer(), f.key)
				r.read(&one, boxed(entry.Value()).UnsafePointer(), f.elem)
				all += one
			}
			s.add(all)
		}
	}
}

func (r *reader) pointer(s *sum, p unsafe.Pointer, l *layout) {
	if p == nil {
		s.add(0)
		return
	}
	known := slices.Index(r.attempts, p)
	s.add(sum(known + 2))
	if known >= 0 {
		return
	}
	if l.caller {
		r.attempts = append(r.attempts, p)
	}
	r.read(s, p, l)
}

func (r *reader) slice(s *sum, h header, f *field) {
	s.add(sum(h.len))
	for i := range h.len {
		if f.role == perNode {
			s = &r.nodes[i]
		}
		r.read(s, h.at(i, f.elem), f.elem)
	}
}

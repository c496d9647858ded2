package resp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
)

const (
	// maxReply bounds what one reply may take in memory. The largest are pages of
	// names and INFO, some hundred kilobytes.
	maxReply = 64 << 20
	// maxDepth bounds the nesting of arrays. Real replies have only a few levels.
	maxDepth = 8
	// elementCost is the memory that each element of an array needs, apart from its contents.
	elementCost = 16
)

// Read reads one reply: nil, an int64, a string, an [Error], or a []any of these. If it returns an
// error, the connection is unusable.
func Read(r *bufio.Reader) (any, error) {
	left := maxReply
	return readValue(r, &left, 0)
}

// readValue reads one value, and subtracts its size in memory from left.
func readValue(r *bufio.Reader, left *int, depth int) (any, error) {
	kind, text, err := readLine(r)
	if err != nil {
		return nil, err
	}
	if err := reserve(left, len(text)); err != nil {
		return nil, err
	}
	switch kind {
	case '+':
		return string(text), nil
	case '-':
		return Error(text), nil
	case ':':
		n, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil {
			return nil, notRedisError(kind, text)
		}
		return n, nil
	}
	n, err := strconv.Atoi(string(text))
	hasLength := kind == '$' || kind == '*'
	switch {
	case err != nil || n < -1 || !hasLength:
		return nil, notRedisError(kind, text)
	case n == -1:
		return nil, nil
	case kind == '$':
		bulk, err := readBulk(r, n, left)
		if err != nil {
			return nil, err
		}
		return string(bulk), nil
	case depth == maxDepth:
		return nil, errors.New("the reply is nested too deeply")
	}
	return readArray(r, n, left, depth+1)
}

// reserve subtracts n bytes from left, so that no length that a server announces can exceed maxReply.
func reserve(left *int, n int) error {
	if n > *left {
		return fmt.Errorf("the reply is larger than %d MiB", maxReply>>20)
	}
	*left -= n
	return nil
}

// readBulk reads a string of n bytes. The result is valid until the next read.
func readBulk(r *bufio.Reader, n int, left *int) (text []byte, err error) {
	if err := reserve(left, n); err != nil {
		return nil, err
	}
	if n+2 > r.Size() {
		text = make([]byte, n+2)
		_, err = io.ReadFull(r, text)
	} else {
		text, err = r.Peek(n + 2)
		if err == nil {
			_, err = r.Discard(n + 2)
		}
	}
	if err != nil {
		return nil, err
	}
	if text[n] != '\r' || text[n+1] != '\n' {
		return nil, notRedisError('$', text[n:])
	}
	return text[:n], nil
}

func readArray(r *bufio.Reader, n int, left *int, depth int) (any, error) {
	if n > *left/elementCost {
		return nil, reserve(left, *left+1)
	}
	*left -= n * elementCost
	values := make([]any, n)
	for i := range values {
		value, err := readValue(r, left, depth)
		if err != nil {
			return nil, err
		}
		values[i] = value
	}
	return values, nil
}

// readLine reads the first line of a value. The text is valid until the next read.
func readLine(r *bufio.Reader) (kind byte, text []byte, err error) {
	line, err := r.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return 0, nil, notRedisError(line[0], line[1:])
	case err != nil:
		return 0, nil, err
	case len(line) < 3 || line[len(line)-2] != '\r':
		return 0, nil, notRedisError(line[0], line[1:])
	}
	return line[0], line[1 : len(line)-2], nil
}

// Count returns how many complete commands or replies b begins with. It finds only their
// bounds, and stops at a length that makes no sense.
func Count(b []byte) int {
	count := 0
	missing := 1 // the parts that the current value still lacks
	for {
		end := bytes.IndexByte(b, '\n')
		if end < len("+\r") {
			return count
		}
		kind, text := b[0], b[1:end-1]
		b = b[end+1:]
		if kind == '$' || kind == '*' {
			n, err := strconv.Atoi(string(text))
			switch {
			case err != nil || n < -1 || n > len(b):
				return count
			case n == -1: // nil
			case kind == '*':
				missing += n
			case n+2 > len(b):
				return count
			default:
				b = b[n+2:]
			}
		}
		missing--
		if missing == 0 {
			count++
			missing = 1
		}
	}
}

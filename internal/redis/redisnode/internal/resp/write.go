package resp

import "strconv"

// AppendCommand appends a command and its arguments.
func AppendCommand(b []byte, args []string) []byte {
	b = AppendArray(b, len(args))
	for _, arg := range args {
		b = AppendBulk(b, arg)
	}
	return b
}

// AppendArray appends the header of an array of n elements, such as a command of n words.
func AppendArray(b []byte, n int) []byte { return appendLength(b, '*', n) }

// AppendBulk appends a bulk string, such as one word of a command.
func AppendBulk[T string | []byte](b []byte, text T) []byte {
	return append(append(appendLength(b, '$', len(text)), text...), '\r', '\n')
}

func appendLength(b []byte, kind byte, n int) []byte {
	b = append(b, kind)
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, '\r', '\n')
}

package resp

import "fmt"

// Strings converts an array of any number of strings.
func Strings(reply any) ([]string, error) {
	list, _ := reply.([]any)
	return StringsN(reply, len(list))
}

// StringsN converts an array of exactly n strings.
func StringsN(reply any, n int) ([]string, error) {
	list, ok := reply.([]any)
	if !ok || len(list) != n {
		return nil, Malformed(fmt.Sprintf("%T with %d of %d entries", reply, len(list), n))
	}
	texts := make([]string, n)
	for i, entry := range list {
		texts[i], ok = entry.(string)
		if !ok {
			return nil, Malformed(fmt.Sprintf("entry %d is %T", i, entry))
		}
	}
	return texts, nil
}

// Pairs converts an array of names and values. It returns nil for any other reply.
func Pairs(reply any) map[string]string {
	list, ok := reply.([]any)
	if !ok {
		return nil
	}
	fields := make(map[string]string)
	for i := 0; i+1 < len(list); i += 2 {
		name, _ := list[i].(string)
		fields[name], _ = list[i+1].(string)
	}
	return fields
}

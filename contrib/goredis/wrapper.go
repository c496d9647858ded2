package goredis

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/redis/go-redis/v9"
)

// maxWrappers is more than any application nests, so only a cycle reaches it.
const maxWrappers = 100

var (
	errNoClient = errors.New("embeds no go-redis client: pass the *redis.Client or *redis.ClusterClient behind it")

	universalClient = reflect.TypeFor[redis.UniversalClient]()
	clientTypes     = []reflect.Type{reflect.TypeFor[redis.Client](), reflect.TypeFor[redis.ClusterClient](), reflect.TypeFor[redis.Ring]()}
)

// unwrap returns the *redis.Client, *redis.ClusterClient or *redis.Ring that client is or embeds.
// It needs reflection because redis.UniversalClient has no method that returns the options.
func unwrap(client any) (any, error) {
	v := dereference(reflect.ValueOf(client))
	if !v.IsValid() {
		return nil, errNil
	}
	for range maxWrappers {
		if slices.Contains(clientTypes, v.Type()) && v.CanAddr() {
			if v.IsZero() {
				return nil, fmt.Errorf("the %s is not initialised", v.Type())
			}
			// v.Addr().Interface() would panic if the client is embedded under an unexported name.
			return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface(), nil
		}
		embedded := embeddedClients(v)
		switch {
		case len(embedded) == 0:
			return nil, fmt.Errorf("a %s %w", v.Type(), errNoClient)
		case len(embedded) > 1:
			return nil, fmt.Errorf("a %s embeds several clients: pass the client whose servers should hold the locks", v.Type())
		case !embedded[0].IsValid():
			return nil, fmt.Errorf("the client that %s embeds is nil", v.Type())
		}
		v = embedded[0]
	}
	return nil, fmt.Errorf("a %s embeds itself instead of a go-redis client", v.Type())
}

// embeddedClients returns the dereferenced clients and wrappers that v embeds. A named field does not
// count, because it may lead to other servers than the wrapper's commands do.
func embeddedClients(v reflect.Value) []reflect.Value {
	if v.Kind() != reflect.Struct {
		return nil
	}
	var clients []reflect.Value
	for field, value := range v.Fields() {
		isClient := field.Type.Implements(universalClient) || reflect.PointerTo(field.Type).Implements(universalClient)
		if field.Anonymous && isClient {
			clients = append(clients, dereference(value))
		}
	}
	return clients
}

// dereference follows interfaces and pointers. If one is nil, it returns the zero Value.
func dereference(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	return v
}

package config

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// Variable returns the name of the environment variable for a key of the configuration file.
func Variable(key string) string {
	return "REDLOCK_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
}

// field returns the field of c for configKeys()[i].
func (c *Config) field(i int) reflect.Value { return reflect.ValueOf(c).Elem().Field(i) }

// configKeys returns the keys of the configuration file.
func configKeys() []string {
	var keys []string
	for field := range reflect.TypeFor[Config]().Fields() {
		keys = append(keys, field.Tag.Get("yaml"))
	}
	return keys
}

// All yields the key of each setting, and its value as a flag or a variable would give it. The nodes may have passwords.
func (c Config) All(yield func(key, value string) bool) {
	for i, key := range configKeys() {
		value := fmt.Sprint(c.field(i).Interface())
		switch v := c.field(i).Interface().(type) {
		case store.List:
			value = strings.Join(v, ",")
		case Seconds:
			value = time.Duration(v).String()
		}
		if !yield(key, value) {
			return
		}
	}
}

// readEnv reads from env the settings for which no flag was given. An empty variable counts as unset.
func (c *Config) readEnv(env []string, given func(flag string) bool) error {
	for i, key := range configKeys() {
		text := environ.Get(env, Variable(key))
		if text == "" || given(key) {
			continue
		}
		if problem := setValue(c.field(i).Addr().Interface(), text); problem != "" {
			return exit.Configf("%s %s", Variable(key), problem)
		}
	}
	return nil
}

// setValue parses text into the value of a key. The problem that it returns does not quote text,
// which may be a password that was meant for another variable.
func setValue(value any, text string) (problem string) {
	trimmed := strings.TrimSpace(text) // an env file from Windows leaves a trailing CR
	var err error
	switch v := value.(type) {
	case *string:
		*v = text
	case *store.List:
		if err := v.Parse(text); err != nil {
			return "has " + err.Error()
		}
	case *bool:
		*v, err = strconv.ParseBool(trimmed)
		problem = "is not true or false"
	case *int:
		*v, err = strconv.Atoi(trimmed)
		problem = "is not a whole number"
	case *float64:
		*v, err = strconv.ParseFloat(trimmed, 64)
		problem = "is not a number"
	case *Seconds:
		err = v.Set(trimmed)
		problem = "is not a duration such as 30, 0.5 or 30s"
	}
	if err == nil {
		return ""
	}
	if strings.ContainsAny(text, `"'`) {
		problem += ": remove the quotes from its value"
	}
	return problem
}

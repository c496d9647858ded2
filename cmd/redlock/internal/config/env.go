package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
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

// kubernetes matches the variables that every container has for a service whose name is,
// or begins with, redlock. None of them is one of ours.
var kubernetes = regexp.MustCompile(`^REDLOCK_([A-Z0-9_]+_)?(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?)$`)

// unknownVariables returns the names of variables that look like settings but are not.
func unknownVariables(env []string) []string {
	known := slices.Clone(environ.LeaseVariables)
	for _, key := range configKeys() {
		known = append(known, Variable(key))
	}
	var unknown []string
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, "REDLOCK_") && value != "" && !slices.Contains(known, name) && !kubernetes.MatchString(name) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return slices.Compact(unknown)
}

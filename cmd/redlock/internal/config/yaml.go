package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// parseConfig parses the text of the file at path. Paths of TLS files are relative to that file.
func parseConfig(path string, text []byte) (Config, error) {
	var c Config
	err := c.readYAML(text)
	if err != nil {
		return Config{}, exit.Configf("%s: %s", path, yamlMessage(err))
	}
	for _, file := range []*string{&c.TLSCA, &c.TLSCert, &c.TLSKey} {
		if *file != "" && !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(path), *file)
		}
	}
	return c, nil
}

// yamlMessage returns the text of err on one line.
func yamlMessage(err error) string {
	if all, ok := errors.AsType[*yaml.TypeError](err); ok {
		return all.Errors[0] // a repeated key has one for each pair
	}
	return strings.TrimPrefix(err.Error(), "yaml: ")
}

func (c *Config) readYAML(text []byte) error {
	settings, err := decodeSettings(text)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if !slices.Contains(configKeys(), key) {
			return unknownKey(key)
		}
	}
	for i, key := range configKeys() {
		node := settings[key]
		problem := setFromNode(c.field(i).Addr().Interface(), cmp.Or(node.Alias, &node))
		if problem != "" {
			return fmt.Errorf("line %d: %s %s", node.Line, key, problem)
		}
	}
	return nil
}

// decodeSettings returns the values of the one document in text, by key.
func decodeSettings(text []byte) (map[string]yaml.Node, error) {
	dec := yaml.NewDecoder(bytes.NewReader(text))
	var document yaml.Node
	err := dec.Decode(&document)
	switch {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	}
	err = dec.Decode(new(yaml.Node))
	if !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one document")
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode && !isNull(root) {
		return nil, errors.New("expected lines of the form key: value")
	}
	if err := checkExpandedSize(root); err != nil {
		return nil, err
	}
	var settings map[string]yaml.Node
	err = root.Decode(&settings)
	return settings, err
}

// setFromNode is setValue for a value in the file.
func setFromNode(value any, n *yaml.Node) (problem string) {
	if isNull(n) {
		return ""
	}
	if list, ok := value.(*store.List); ok {
		return setNodeList(list, n)
	}
	if n.Kind != yaml.ScalarNode {
		return "takes one value"
	}
	if hasYAMLSpelling(value, n) {
		err := n.Decode(value)
		if err == nil {
			return ""
		}
	}
	problem = setValue(value, n.Value) // templates put quotes around numbers and booleans
	if problem == "" {
		return ""
	}
	if hasVariable(n) {
		problem += ": " + noExpansion
	}
	return fmt.Sprintf("%q %s", n.Value, problem)
}

// isNull reports whether a value is empty, or its key is missing.
func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// hasYAMLSpelling reports whether package yaml may decode n into value, which allows spellings such as yes or 0x2. It
// must not decode durations, which it reads as nanoseconds, or fractions, which it truncates.
func hasYAMLSpelling(value any, n *yaml.Node) bool {
	switch value.(type) {
	case *Seconds:
		return false
	case *int:
		var number float64
		err := n.Decode(&number)
		return err == nil && number == math.Trunc(number)
	}
	return true
}

// setNodeList parses n into list. The problem never quotes the value, which may contain a password.
func setNodeList(list *store.List, n *yaml.Node) (problem string) {
	if n.Kind == yaml.ScalarNode {
		return setValue(list, n.Value)
	}
	var urls []string
	err := n.Decode(&urls)
	if err != nil {
		return "is not a list of URLs"
	}
	*list = store.Rejoin(urls)
	return ""
}

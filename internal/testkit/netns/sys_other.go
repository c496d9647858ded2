//go:build !linux

package netns

import "errors"

var errNotLinux = errors.New("network namespaces need Linux")

func newNamespace() (namespace, error) { return namespace{}, errNotLinux }

func (namespace) do(func() error) error { return errNotLinux }

# The Debian package. deb.go sets the variables, and puts the sources beside a copy of this file.
name: redlock
version: ${VERSION}
version_schema: none # it has Debian's form already
arch: ${ARCH}
maintainer: ${MAINTAINER}
section: admin
priority: optional
suggests:
  - redis-server
description: |
  distributed lock on Redis, PostgreSQL, etcd or ZooKeeper
  Runs a command on one host at a time, under a lock that is stored in Redis,
  Valkey, PostgreSQL, etcd or ZooKeeper. The lock expires if its holder dies.

# The modes are given, so that the umask does not matter. "type: tree" would take the files' times from the disk.
contents:
  - src: redlock
    dst: /usr/bin/redlock
    file_info:
      mode: 0755
  - src: share/
    dst: /usr/share
    file_info:
      mode: 0644

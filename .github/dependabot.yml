version: 2

updates:
  # These modules require each other, so they stay tidy only if one pull request updates them all,
  # including their indirect requirements.
  - package-ecosystem: gomod
    directories:
      - /cmd/redlock
      - /contrib/cron
      - /internal/tools/release
      - /test
    schedule:
      interval: weekly
    allow:
      - dependency-type: all
    ignore:
      # modernc.org/sqlite supports only the version that it requires itself.
      - dependency-name: modernc.org/libc
    groups:
      go:
        patterns: ["*"]
      go-security:
        applies-to: security-updates
        patterns: ["*"]
    commit-message:
      prefix: all

  # These modules get no updates, not even for security, so that the adapters and stores keep their
  # oldest versions. In the root, Dependabot would run go work sync, which raises them, and an update
  # of the embedded server would leave them untidy. /test requires current versions of the same libraries.
  - package-ecosystem: gomod
    directories:
      - /
      - /contrib/gocron
      - /contrib/goredis
      - /contrib/otel
      - /contrib/prometheus
      - /etcd
      - /postgres
      - /internal/embedded
      - /zookeeper
    schedule:
      interval: weekly
    ignore:
      - dependency-name: "*"

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
    commit-message:
      prefix: ci

  - package-ecosystem: npm
    directory: /test/interop
    schedule:
      interval: weekly
    ignore:
      # ioredis 6 needs Node.js 20, but make deps installs 18 on Debian 12 and Ubuntu 24.04.
      - dependency-name: ioredis
        update-types: ["version-update:semver-major"]
    commit-message:
      prefix: interop

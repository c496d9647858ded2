#!/bin/sh
# Checks the behaviour, exit codes and JSON fields that are new in 235041cc, which has no new flags. Later
# versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK URL
#           REDLOCK is the absolute path of the command, and URL leads to a store. With several Redis
#           nodes the script also runs the checks that do not depend on the store, which need
#           redis-server and redis-cli.
# Changes:  the namespace $REDLOCK_NAMESPACE and those that begin with it, which must be new
# Exit:     0 if everything was as it should be, or else 1
set -u

redlock=$1 url=$2
export REDLOCK_NODES="$url"
dir=$(mktemp -d) || exit 1
cd "$dir" || exit 1
failed=0 said='' server=''

trap '[ -z "$server" ] || kill "$server"; wait; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

fail() {
	failed=$((failed + 1))
	printf '%s\n\t%s\n' "$1" "$said" >&2
}

# is CODE ARG... runs redlock with ARG... and compares its exit code. The checks below look
# at its standard output, and its standard error is in the file err.
is() {
	want=$1
	shift
	said=$("$redlock" "$@" 2>err)
	got=$?
	[ "$got" -eq "$want" ] || fail "exit code $got instead of $want: redlock $*: $(cat err)"
}

says() {
	for text; do
		case $said in *"$text"*) ;; *) fail "not printed: $text" ;; esac
	done
}

# A port without a host means localhost. With several servers, their names are part of the stored configuration.
port_alone() {
	ports=$(echo "$url" | sed 's|redis://[^:]*||g')
	named=$(echo "$ports" | sed 's|:|localhost:|g')
	namespace=$REDLOCK_NAMESPACE-ports
	is 0 init --nodes "$named" --namespace "$namespace"
	is 75 run --nodes "$named" --namespace "$namespace" job -- \
		env -u REDLOCK_KEYS "$redlock" run --nodes "$ports" --namespace "$namespace" -n job -- true
	is 0 status --json --nodes "$ports" --namespace "$namespace"
	says "\"node\":\"${named%%,*}/0\""
}

cache() { redis-cli -s cache.sock "$@" >/dev/null; }

# own_server switches to the default namespace of a new server, whose settings the script may change.
own_server() {
	redis-server --port 0 --unixsocket cache.sock --save '' --maxmemory 100mb >/dev/null &
	server=$!
	until cache ping 2>/dev/null || ! kill -0 "$server"; do sleep 0.1; done
	# The path in $dir may be too long for a socket.
	export REDLOCK_NODES=unix:///proc/self/cwd/cache.sock
	unset REDLOCK_NAMESPACE
	is 0 init --force
}

# warns_of SETTING expects a warning about a file with that line. The file is still valid.
warns_of() {
	(umask 077 && echo "$1" >settings.yaml)
	is 0 status --json --config settings.yaml --best-effort job
	said=$(grep -F '"file":"settings.yaml"' err)
	says '"level":"warn"' '"remedy":'
}

# eviction_is SEVERITY ARG... expects doctor to succeed, and looks at one of its checks.
eviction_is() {
	severity=$1
	shift
	is 0 doctor --json "$@"
	said=$(echo "$said" | grep -F '"check":"eviction"')
	says "\"severity\":\"$severity\""
}

# A server that can evict keys gets a hint in both modes, and still grants locks.
eviction() {
	eviction_is ok
	cache config set maxmemory-policy allkeys-lru
	eviction_is hint
	eviction_is hint --best-effort
	is 0 run -n job -- true
}

is 0 init
is 0 run job -- true
case $url in
redis://*,*)
	port_alone
	own_server
	warns_of 'namespace:'
	warns_of "namespace: shop-\$STAGE"
	eviction
	;;
esac
[ "$failed" -eq 0 ]

#!/bin/sh
# Checks the behaviour, exit codes and JSON fields that are new in 562a3e02, which has no new flags. Later
# versions have to pass it, so nothing here is changed to suit them.
#
# Usage:    cli.sh REDLOCK URL
#           REDLOCK is the absolute path of the command, and URL leads to a store. With several Redis
#           nodes the script also runs the checks that do not depend on the store, which need
#           redis-server and GNU env.
# Changes:  the namespace $REDLOCK_NAMESPACE, which must be new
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
# at its standard output.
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

# INT ends xargs at once. Its worker must still have time to clean up, and the lock is released afterwards.
interrupt() {
	cat >worker <<-'END'
		trap 'sleep 1 && touch cleaned; exit' INT
		touch started
		while :; do sleep 0.1; done
	END
	# A shell starts a background job with INT ignored.
	env --default-signal=INT "$redlock" run job -- xargs -a /dev/null sh worker 2>err &
	holder=$!
	until [ -e started ] || ! kill -0 "$holder"; do sleep 0.1; done
	kill -INT "$holder"
	wait "$holder"
	got=$? said=$(cat err)
	[ "$got" -eq 130 ] || fail "exit code $got instead of 130 after INT"
	[ -e cleaned ] || fail 'the worker could not clean up'
	is 0 run -n job -- true
}

# A server without SUBSCRIBE counts as a proxy. Best effort works there, and doctor has a check for it.
proxy() {
	redis-server --port 0 --unixsocket proxy.sock --save '' --rename-command SUBSCRIBE '' >/dev/null &
	server=$!
	until [ -S proxy.sock ] || ! kill -0 "$server"; do sleep 0.1; done
	# The path in $dir may be too long for a socket.
	export REDLOCK_NODES=unix:///proc/self/cwd/proxy.sock REDLOCK_BEST_EFFORT=true
	is 75 run job -- env -u REDLOCK_KEYS "$redlock" run -w 0.3 job -- true
	is 0 run -n job -- true
	is 0 doctor --json
	said=$(echo "$said" | grep -F '"check":"proxy"')
	says '"severity":"hint"'
}

# A security variable that Redlock cannot honour is refused, instead of being ignored.
libpq_variables() {
	export PGGSSENCMODE=require
	is 78 run job -- true
	PGGSSENCMODE=disable
	is 0 run job -- true
}

is 0 init
is 0 run job -- true
case $url in
redis://*,*)
	interrupt
	proxy
	;;
postgres:*) libpq_variables ;;
esac
[ "$failed" -eq 0 ]

#!/usr/bin/env bash
# Runs three NATS servers on loopback until Ctrl-C, and prints their URL.
#
#	packaging/trial-cluster.sh DIR [PORT]
#
# DIR holds the data, configuration and logs. A later run continues with the same data.
# Clients use PORT (default 4222) and the next two ports. The servers use three more.
# If nats-server is not in PATH, the script installs it in DIR/bin with go install.
#
# The servers share one disk and have no authentication, so use them only for a trial.
set -euo pipefail

server=github.com/nats-io/nats-server/v2@v2.15.4

say() { echo "trial-cluster: $*" >&2; }

port=${2:-4222}
if [[ $# -lt 1 || $# -gt 2 || $1 == -* || ! $port =~ ^[1-9][0-9]{0,4}$ ]] || ((port > 65530)); then
	echo "usage: $0 DIR [PORT]" >&2
	exit 2
fi
mkdir -p "$1"
CDPATH= cd "$1"

# nats-server does not lock its data directory.
if [ -e pid ] && kill -0 "$(cat pid)" 2>/dev/null; then
	say "process $(cat pid) already uses $PWD; stop it, or remove $PWD/pid if it is another program"
	exit 1
fi

PATH=$PATH:$PWD/bin
if ! command -v nats-server >/dev/null; then
	say "installing $server in $PWD/bin"
	GOBIN=$PWD/bin go install "$server"
fi

pids=
stop() {
	trap '' INT TERM HUP
	kill $pids 2>/dev/null || true
	wait
	rm -f pid
}
trap stop EXIT
trap 'exit 0' INT TERM HUP
echo $$ >pid

for n in 1 2 3; do
	cat >"n$n.conf" <<-EOF
		server_name: n$n
		listen: 127.0.0.1:$((port + n - 1))
		# Fits jlq's largest record, 16 MiB. The default is 1 MiB.
		max_payload: 17MB
		jetstream {
		  store_dir: "n$n"
		  # By default, a server calls fsync only every two minutes.
		  sync_interval: always
		}
		cluster {
		  name: trial
		  listen: 127.0.0.1:$((port + n + 2))
		  routes: ["nats://127.0.0.1:$((port + 3))", "nats://127.0.0.1:$((port + 4))", "nats://127.0.0.1:$((port + 5))"]
		}
	EOF
	: >"n$n.log" # the loop below must not see the lines of an earlier run
	nats-server -c "n$n.conf" >>"n$n.log" 2>&1 &
	pids="$pids $!"
done

# logged TEXT reports whether every server has logged TEXT.
logged() { [ "$(grep -l "$1" n[123].log | wc -l)" -eq 3 ]; }

SECONDS=0
until logged 'Server is ready' && logged 'new .*metadata leader'; do
	for pid in $pids; do
		if ! kill -0 "$pid" 2>/dev/null || ((SECONDS > 120)); then
			tail -n 3 n[123].log >&2
			say "the servers did not start; they need the ports $port to $((port + 5))"
			exit 1
		fi
	done
	sleep 0.1
done

url=nats://127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
say "n1, n2 and n3 are running as processes$pids; press Ctrl-C to stop them"
say "try: echo '{\"id\":1}' | jlq append $url/orders"
echo "$url"

# The others keep running if one server is killed, so that a failover can be tried.
wait
say "all servers have exited; see the logs in $PWD"
exit 1

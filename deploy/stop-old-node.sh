#!/bin/sh
# Stops a node older than 0.3, which acknowledges acks=1 records even while its leaderships move.
# The script closes the client ports, lets the followers catch up over the peer port, and then stops the node.
# It needs Linux, iptables, and root or sudo without a password. Otherwise it fails, and the node keeps running.
set -eu
PATH=$PATH:/usr/sbin:/sbin

case $#:${1-} in
  3:docker | 3:systemctl) manager=$1 node=$2 ports=$3 ;;
  *) echo "Usage: $0 docker CONTAINER PORT[,PORT...] | systemctl UNIT PORT[,PORT...]" >&2; exit 2 ;;
esac

sudo=
[ "$(id -u)" = 0 ] || sudo='sudo -n'
enter=
stop="$sudo systemctl stop"
if [ "$manager" = docker ]; then
  # Compose lists no container for a node that is down.
  [ -n "$node" ] || exit 0
  status=$(docker inspect --format '{{.State.Status}}' "$node")
  case $status in created | restarting | exited | dead) exit 0 ;; esac
  # Unlike a process ID, this path cannot name another namespace if the daemon runs on another machine.
  namespace=$(docker inspect --format '{{.NetworkSettings.SandboxKey}}' "$node")
  enter="nsenter --net=$namespace"
  stop='docker stop'
fi

# A reset makes clients look for the new leader at once.
rule() {
  $sudo $enter iptables -w 5 "$1" INPUT -p tcp -m multiport --dports "$ports" -j REJECT --reject-with tcp-reset
}

# The loop also removes the rule of a run that was killed. A stopped container has no rules left.
trap 'while rule -C 2>/dev/null; do rule -D; done' EXIT
trap 'exit 1' HUP INT PIPE TERM
if ! rule -I; then
  echo "Cannot close the client ports of $node, so it was not stopped. This needs root and iptables on its host." >&2
  echo 'To upgrade without them, see "Upgrade from a version before 0.3" in docs/operate/upgrade.md.' >&2
  exit 1
fi
sleep "${CATCH_UP_SECONDS:-0.2}"
$stop "$node"

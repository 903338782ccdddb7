# shellcheck shell=bash
# The commands that every script of this folder has:
#   NAME install      downloads the server into the cache and prepares its first data, unless that is done
#   NAME up DIR PORT  starts it on 127.0.0.1 with its data and log in DIR, waits until it serves clients, and prints KEY=VALUE lines
#   NAME kill DIR     ends it with SIGKILL; the data stays
# A script sets `release` (another value installs it again) and defines these functions before it calls `lifecycle "$@"`:
#   download    fills the folder $home
#   prepare     fills the folder $data, of which each new server gets a copy
#   serve       becomes the server (exec) on 127.0.0.1:$port with its data in $data
#   answers     succeeds once clients are served
#   connection  prints the KEY=VALUE lines
set -euo pipefail
name=$(basename "$0")
home=${XDG_CACHE_HOME:-$HOME/.cache}/millrace-tests/servers/$name
# MySQL and MariaDB add these to their command line.
read -ra extra_options <<<"${SERVER_OPTIONS:-}"

fail() {
  echo "$name: $*" >&2
  exit 1
}

lifecycle() {
  case ${1:-}/$# in
    install/1) install ;;
    up/3) mkdir -p "$2"; enter "$2"; port=$3; up ;;
    kill/2) enter "$2"; crash ;;
    *) fail "usage: $name install | up DIR PORT | kill DIR" ;;
  esac
}

enter() { # folder
  cd "$1" || exit 1
  dir=$(pwd -P)
  data=$dir/data
}

installed() { [ "$(cat "$home/release" 2>/dev/null)" = "$release" ]; }

# Of two installations at once, the second waits for the first.
install() {
  mkdir -p "$(dirname "$home")"
  exec 9>"$home.lock"
  flock 9
  ! installed || return 0
  echo "Installing $release into $home"
  rm -rf "$home" "$home.log"
  mkdir -p "$home/template/data"
  cd "$home"
  logged download
  enter "$home/template"
  logged prepare
  echo "$release" >"$home/release"
}

logged() { # step
  local status
  set +e
  (set -e; "$1") >>"$home.log" 2>&1 </dev/null 9>&-
  status=$?
  set -e
  ((status == 0)) || fail "$1 failed, see $home.log: $(tail -n 5 "$home.log")"
}

up() {
  installed || fail "$release is not installed. Run \`npm run setup -- servers\`."
  [ -d "$data" ] || cp -a --sparse=always "$home/template/data" "$data"
  alive || start
  connection
}

start() {
  ! listening || fail "port $port is in use"
  echo "$port" >"$dir/port"
  # Job control gives the server a process group of its own, out of reach of the caller's Ctrl-C.
  set -m
  serve >>"$dir/log" 2>&1 </dev/null &
  set +m
  pid=$!
  echo "$pid" >"$dir/pid"
  within 180 settled || { crash; fail "did not answer within 180 s: $(tail -n 5 "$dir/log")"; }
  alive || fail "ended while it started: $(tail -n 5 "$dir/log")"
}

# While it starts, PostgreSQL is in the folder of its programs for a moment, so `alive` would not recognise it.
settled() { [ ! -e "/proc/$pid/cwd" ] || { listening && answers; }; }

# The children are killed too (PostgreSQL has some). The parent is stopped first, so that it starts no new ones.
crash() {
  alive || return 0
  port=$(<"$dir/port")
  kill -s STOP "$pid"
  local processes
  mapfile -t processes < <(echo "$pid" && pgrep -P "$pid")
  kill -s KILL "${processes[@]}" 2>/dev/null || true
  within 60 gone "${processes[@]}" || fail "process $pid does not end"
}

# Another process with the same id does not have its working directory in DIR, and a zombie has none at all.
alive() {
  [ -s "$dir/pid" ] && pid=$(<"$dir/pid") && [[ /proc/$pid/cwd -ef $dir || /proc/$pid/cwd -ef $data ]]
}

gone() { # process...
  local process
  for process; do [ ! -e "/proc/$process/cwd" ] || return 1; done
  ! listening
}

# Reads the kernel's table, because a connection would disturb whoever listens there.
listening() {
  local hex
  printf -v hex %04X "$port"
  grep -qsE "^ *[0-9]+: [0-9A-F]+:$hex [0-9A-F]+:0000 0A " /proc/net/tcp /proc/net/tcp6
}

# Whether the first line from the server, after the request if there is one, matches the pattern.
# MySQL's greeting contains a newline: its fifth byte, the protocol version 10.
says() { # pattern [request]
  # shellcheck disable=SC2053
  (
    exec 3<>"/dev/tcp/127.0.0.1/$port" && printf '%b' "${2:-}" >&3 && IFS= read -r -t 5 line <&3 && [[ $line == $1 ]]
  ) 2>/dev/null
}

within() { # seconds condition...
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    ((SECONDS < deadline)) || return 1
    sleep 0.1
  done
}

database_connection() { # scheme
  printf '%s\n' HOST=127.0.0.1 "PORT=$port" USER=test PASSWORD=test DATABASE=test "URL=$1://test:test@127.0.0.1:$port/test"
}

# shellcheck shell=bash
# For the scripts of this directory. Each exits with 0 when its part is ready, with 3 when this machine cannot have it, and with another code when it failed.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/millrace-tests
mkdir -p "$cache/bin"
# Debian has iptables and mkfs.ext4 only on the PATH of root.
export PATH=$PATH:$cache/bin:/usr/sbin:/sbin
# It is on the file system of the cache, so that a finished download is moved into place in one step.
scratch=$(mktemp -d "$cache/scratch.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
# A program that exits with 3 must not be taken for `unavailable`.
set -E
trap 'exit 1' ERR

fail() {
  echo "$*" >&2
  exit 1
}

# The last line of output says why, and how to get it.
unavailable() {
  echo "$*"
  exit 3
}

has() { # program...
  local program
  for program; do command -v "$program" >/dev/null || return 1; done
}

is_debian() { grep -qsx ID=debian /etc/os-release; }

# Only root and CI get packages installed on the machine. Elsewhere the user decides.
may_use_apt() { has apt-get && { ((UID == 0)) || { [ "${CI:-}" = true ] && sudo -n true 2>/dev/null; }; }; }

apt_get() { # argument...
  local become=()
  ((UID == 0)) || become=(sudo -n)
  "${become[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 "$@"
}

apt_install() { # package...
  echo "Installing $* with apt"
  apt_get update
  apt_get install -y --no-install-recommends "$@" >"$scratch/apt.log" || fail "$(tail "$scratch/apt.log")"
}

# Puts a statically linked program of a conda-forge package into bin/.
conda_program() { # package program
  echo "Installing $2 from conda-forge"
  micromamba create -y -q -p "$scratch/$1" -c conda-forge "$1" >/dev/null
  cp -L "$scratch/$1/bin/$2" "$scratch/$2"
  mv "$scratch/$2" "$cache/bin/"
}

engine_runs() { docker info >/dev/null 2>&1; }

# Whether the engine is one that scripts/setup/docker has started. It does so on machines that may have no image registry, so nothing is pulled with it.
is_own_engine() { [[ $(docker info --format '{{.DockerRootDir}}' 2>/dev/null) == */millrace-tests/docker/data ]]; }

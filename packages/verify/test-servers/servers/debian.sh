# shellcheck shell=bash
# Unpacks Debian's packages into $home and runs their programs. It needs no root and installs nothing on the machine itself.

# Unpacks packages of a Debian suite with their dependencies, except those written as NAME-.
debian_packages() { # suite package...
  local suite=$1 apt=$home/apt codename archive package wanted=() options
  shift
  codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  # shellcheck disable=SC2016
  archive=$(apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages' 'Component: main' |
    awk -v release="$codename" '$2 == release && !seen++ { print $1 }')
  [ -n "$archive" ] || fail "apt has no Debian archive configured"
  mkdir -p "$apt"/lists/partial "$apt"/cache/archives/partial "$home"/usr/{bin,lib,lib64,sbin}
  ln -s usr/{bin,lib,lib64,sbin} "$home"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $archive $suite main" >"$apt/sources.list"
  # A package that is left out counts as installed in apt's private state.
  : >"$apt/status"
  for package; do
    [[ $package == *- ]] || { wanted+=("$package"); continue; }
    printf '%s\n' "Package: ${package%-}" 'Status: install ok installed' "Architecture: $(dpkg --print-architecture)" 'Multi-Arch: allowed' 'Version: 99:0' '' >>"$apt/status"
  done
  options=(
    -qq -o "Dir::Etc::sourcelist=$apt/sources.list" -o Dir::Etc::sourceparts=- -o "Dir::State::status=$apt/status"
    -o "Dir::State::lists=$apt/lists" -o "Dir::Cache=$apt/cache" -o APT::Install-Recommends=false -o APT::Sandbox::User=root
    -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false -o Acquire::Languages=none -o Acquire::Retries=3
  )
  timeout 600 apt-get "${options[@]}" update
  timeout 900 apt-get "${options[@]}" --yes --download-only install "${wanted[@]}"
  for package in "$apt"/cache/archives/*.deb; do dpkg-deb -x "$package" "$home"; done
  rm -rf "$apt"
}

# Becomes a program of these packages, with their libraries, and with their C library if they include one.
debian_program() { # path argument...
  local libraries loader
  libraries=$(echo "$home"/usr/lib/*-linux-gnu)
  loader=$(echo "$libraries"/ld-linux-*.so.*)
  if [ -x "$loader" ]; then
    exec "$loader" --library-path "$libraries" "$home/$1" "${@:2}"
  else
    exec env "LD_LIBRARY_PATH=$libraries" "$home/$1" "${@:2}"
  fi
}

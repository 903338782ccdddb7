#!/usr/bin/env bash
# Usage: model-disk.sh MEBIBYTES IOPS MEBIBYTES_PER_SECOND LATENCY_US READ_AHEAD_KB
#
# Mounts ext4 on the disk of model-disk.c, and prints the mount point. It removes everything when its standard input
# closes, which also happens if the program that started it is killed.
set -euo pipefail
work=$(mktemp -d -t millrace-disk-XXXXXX)
loop=

remove() {
  set +e
  mountpoint -q "$work/mount" && umount --lazy "$work/mount"
  [ -z "$loop" ] || losetup --detach "$loop"
  # The model exits when the last user of its file has gone.
  umount --lazy "$work/file" 2>/dev/null || kill $(jobs -p) 2>/dev/null
  wait
  rm -rf --one-file-system "$work"
}
trap remove EXIT

gcc -O2 -o "$work/model-disk" "$(dirname "$0")/model-disk.c" $(pkg-config --cflags --libs fuse3)
mkdir "$work/mount"
: >"$work/file"
nice -n -15 "$work/model-disk" "$work/file" "${@:1:4}" </dev/null >&2 &
until [ -s "$work/file" ]; do
  kill -0 $!
  sleep 0.1
done
loop=$(losetup --find --show --direct-io=on "$work/file")
mkfs.ext4 -q -m 0 -J size=128 -E nodiscard,assume_storage_prezeroed=1 "$loop" >&2
mount -o noatime "$loop" "$work/mount"
blockdev --setra $((2 * $5)) "$loop"
echo "$work/mount"
read -r || true

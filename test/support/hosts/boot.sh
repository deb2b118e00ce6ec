# The first process of a host of ../hosts.ts. It runs until its standard input ends.
set -eu
[ $$ = 1 ] || { echo "This script must run in new namespaces" >&2; exit 1; }
kind=$1 checkout=$2 node=$3 home=$4 here=$(dirname "$0")
umask 022

ip link set lo up
mount -t tmpfs -o mode=755 none /run
mount -t tmpfs none /dev/shm
mkdir -p /run/host/bin /run/host/checkout
mount --bind -o ro "$checkout" /run/host/checkout
touch /run/host/bin/node
mount --bind "$node" /run/host/bin/node
chmod 755 "$home"

hide_tools() {
  for tool; do
    if path=$(command -v "$tool"); then mount --bind /dev/null "$path"; fi
  done
}

case $kind in
pi) hostname pi; hide_tools crun nft ;;
container) mount -t tmpfs -o ro none /sys/fs/cgroup ;;
mac) . "$here/mac.sh" ;;
esac

echo up
# A shell reaps orphans while it waits for a command.
cat >/dev/null
exit 0

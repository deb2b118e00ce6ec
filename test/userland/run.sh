#!/bin/sh
# `npm run test:userland -- [MOCHA ARGUMENTS]`: the image tests with the programs of each Debian
# release, on this machine's kernel. They run as root, as a user with subordinate ids (ada), and as
# a user without (nobody). Needs root.
set -eu
repository=$(cd "$(dirname "$0")/../.." && pwd -P)
guests=${SKEIN_GUEST_DIR:-/var/cache/skein-guest}

# enter ROOT SCRATCH USER ARGUMENTS...: runs in new namespaces. ROOT is never changed.
enter() {
  root=$1 user=$3
  cd "$2"
  shift 3
  mkdir -m 755 upper work new
  mount -t overlay -o "lowerdir=$root,upperdir=upper,workdir=work" overlay new
  # The layers of containers cannot be on overlayfs.
  for directory in tmp var/tmp var/cache var/lib root home; do
    mkdir -p "own/$directory"
    mount --bind "own/$directory" "new/$directory"
  done
  chmod 1777 new/tmp new/var/tmp
  mkdir new/home/user
  chroot new chown "$user:" /home/user
  mount -t proc proc new/proc
  mount -t tmpfs -o mode=755 tmpfs new/run
  mount --rbind /sys new/sys
  mount --rbind /dev new/dev
  mkdir -p "new$repository" new/old
  mount --rbind "$repository" "new$repository"
  for program in node docker; do
    path=$(command -v $program) || continue
    touch new/usr/local/bin/$program
    mount --bind -o ro "$path" new/usr/local/bin/$program
  done
  echo '127.0.0.1 localhost' >new/etc/hosts
  # After chroot the kernel would refuse user namespaces.
  cd new
  pivot_root . old
  hash -r
  umount -l /old
  cd "$repository"
  ip link set lo up
  ip address add 192.0.2.7/32 dev lo
  { crun --version | head -n 1; unshare --version; nft --version; tar --version | head -n 1; } |
    paste -s -d ';'
  exec catatonit -- setpriv --reuid="$user" --regid="$(id -g "$user")" --init-groups \
    env -i HOME=/home/user PATH=/usr/local/bin:/usr/bin:/usr/sbin \
    node node_modules/mocha/bin/mocha.js --timeout 120000 --exit "$@"
}

if [ "${1:-}" = --enter ]; then
  shift
  enter "$@"
fi

[ "$(id -u)" = 0 ] || { echo "Cannot enter a Debian release: run this as root" >&2; exit 1; }
[ $# -gt 0 ] || set -- 'test/integration/image*.test.ts' 'test/images/*.test.ts'
scratch=$(mktemp -d)
trap 'rm -rf --one-file-system "$scratch"' EXIT
failed=
for suite in ${SKEIN_GUEST_SUITE:-bookworm trixie}; do
  sh "$repository/test/systemd/make-root.sh" "$guests/$suite" "$suite"
  for user in ${SKEIN_GUEST_USER:-root ada nobody}; do
    printf '\n== %s, as %s\n' "$suite" "$user"
    unshare --mount --net --pid --kill-child sh "$0" --enter "$guests/$suite/root" \
      "$(mktemp -d -p "$scratch")" "$user" "$@" || failed="$failed $suite/$user"
  done
done
[ -z "$failed" ] || { echo "failed:$failed" >&2; exit 1; }

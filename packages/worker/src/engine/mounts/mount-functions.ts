/**
 * The POSIX shell functions that a task's mount script calls (mount-plan.ts). The shell runs as
 * root of the task's mount namespace.
 *
 * A table.
 */

export const MOUNT_SHELL_FUNCTIONS: readonly string[] = [
  String.raw`
die() { printf '%s\n' "$1" >&2; exit 1; }
try() { said=$("$@" 2>&1) || die "$said"; }
# PATH COMMAND...: may fail if PATH is gone. Another cluster removes its directories when it ends.
try_at() { there=$1; shift; said=$("$@" 2>&1) || [ ! -e "$there" ] || die "$said"; }
nl='
'
# Directories that replace the node's. They are made read-only at the end.
ours=
# Devices of file systems that only this task has.
devices=

# DIRECTORY...: stages the sources in the first one that exists.
begin() {
  for stage in "$@"; do
    [ -d "$stage" ] || continue
    try mount -n -t tmpfs -o mode=700 skein "$stage"
    return
  done
  die "cannot mount: the task's mounts cover every possible staging directory"
}

# NUMBER SOURCE HOW
take() {
  [ -e "$2" ] ||
    die "invalid mount config for type \"bind\": bind source path does not exist: $2"
  if [ -d "$2" ]; then try mkdir "$stage/$1"; else : >"$stage/$1"; fi
  try mount -n "$3" "$2" "$stage/$1"
}

# PATH: makes it appear empty, except for later mounts below it.
cover() {
  [ -e "$1" ] || return 0
  [ -d "$1" ] || { try_at "$1" mount -n --bind /dev/null "$1"; return; }
  try_at "$1" mount -n -t tmpfs -o mode=711 skein "$1"
  ours=$ours$1$nl
  know "$1" 2>/dev/null
}

# NUMBER TARGET
place() {
  if [ -d "$stage/$1" ]; then point "$2" d; else point "$2" f; fi
  try mount -n --move "$stage/$1" "$2"
}

# TARGET OPTIONS
temporary() {
  point "$1" d
  try mount -n -t tmpfs -o "$2" skein "$1"
  know "$1"
}

know() { devices="$devices $(stat -c %d "$1") "; }

# TARGET KIND: creates a missing mount point as the task's user. If that user has no permission,
# creates it in a mirror of the parent directory.
point() {
  [ ! -e "$1" ] || return 0
  above=$1
  while [ ! -e "$above" ]; do above=$(dirname "$above"); done
  case $devices in
    *" $(stat -c %d "$above") "*) ;;
    *) ! room "$1" "$2" "$as" 2>/dev/null || return 0; mirror "$above" ;;
  esac
  said=$(room "$1" "$2" '' 2>&1) || die "$said"
}

# TARGET KIND RUNNER
room() {
  if [ "$2" = d ]; then $3 mkdir -p "$1"; else
    $3 mkdir -p "$(dirname "$1")" && $3 touch "$1"
  fi
}

# DIRECTORY: covers it with a writable mirror, in which mount points can be created. A directory may
# have hundreds of entries, so one process makes all mounts.
mirror() {
  # Use a new directory each time: the mirror of / contains the earlier ones.
  new=$stage/m$(printf %s "$ours" | wc -l)
  try mkdir "$new"
  try mount -n -t tmpfs -o "mode=$(stat -c %a "$1")" skein "$new"
  cd "$1" || die "cannot mount below $1"
  names -type d -exec sh -c 'cd "$0" && exec mkdir "$@"' "$new" {} +
  names -type l -exec sh -c 'exec cp -P "$@" "$0"' "$new" {} +
  names ! -type l ! -type d -exec sh -c 'cd "$0" && exec touch "$@"' "$new" {} +
  # Entries may change meanwhile: only those with a mount point count, and each may be gone.
  cd "$new"
  names ! -type l | sed 's/\\/\\134/g; s/ /\\040/g; s/	/\\011/g' |
    while IFS= read -r one; do echo "$1/$one $new/$one none rbind,nofail 0 0"; done >"$stage/tab"
  cd /
  try mount -n -a -T "$stage/tab"
  if [ "$1" = / ]; then turn; else try mount -n --move "$new" "$1"; fi
  ours=$ours$1$nl
  know "$1"
}

names() { find . -mindepth 1 -maxdepth 1 "$@"; }

# Makes the mirror of / the root.
turn() {
  cd "$new" && try mkdir .skein && try pivot_root . .skein
  cd /
  try umount -n -l /.skein
  rmdir /.skein
}

# DIRECTORY: makes it and all mounts below it read-only. An empty argument means /, except for
# /proc, /sys and /dev.
lock() {
  [ -z "$1" ] || set -- "$(readlink -f "$1")"
  sed 's/\\/\\0/g' /proc/self/mountinfo | while read -r id _ _ _ at how _; do
    case $at in *\\*) at=$(printf %b "$at") ;; esac
    case $at/ in "$1"/*) ;; *) continue ;; esac
    case $1:$at/ in :/proc/* | :/sys/* | :/dev/*) continue ;; esac
    case $at/ in "$stage"/*) continue ;; esac
    case $how, in ro,*) continue ;; esac
    # The node may have unmounted it meanwhile.
    said=$(mount -n -o remount,bind,ro "$at" 2>&1) ||
      { grep -q "^$id " /proc/self/mountinfo; [ $? = 1 ]; } || die "$said"
  done || exit 1
}

finish() {
  try umount -n -l "$stage"
  printf %s "$ours" | while IFS= read -r one; do
    try_at "$one" mount -n -o remount,bind,ro "$one"
  done || exit 1
}`.trim(),
];

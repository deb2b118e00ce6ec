/**
 * Shell code that mounts a part of a volume on a private path, in the task's mount namespace.
 * Other tasks may put links into the volume at any moment, so no path is trusted before its use.
 *
 * Invariants:
 *   S1. A directory is created only in the working directory, after that was found in the volume.
 *   S2. What was mounted is compared with the entry in that directory, without following a link.
 */
import type { VolumeSubpath } from "../engine.ts";
import { shellQuote } from "../shell-quote.ts";

/** VOLUME SUBPATH MODE OWNER PLACE. If it fails, it prints the reason on stderr. */
export const SUBPATH_FUNCTION = `subpath() (
  refuse() { printf 'cannot mount subpath %s: %s\\n' "$path" "$1" >&2; exit 1; }
  attempt() { said=$("$@" 2>&1) || refuse "$said"; }
  inside() {
    case $1/ in "$root"/*) ;; *) refuse "a symbolic link leads out of the volume" ;; esac
  }
  path=$2 name=.
  cd -P "$1" && root=$(readlink /proc/self/cwd) || exit 1
  left=$(readlink -m "./$path") || refuse "it has too many symbolic links"
  inside "$left"
  left=$left/
  left=\${left#"$root"/}
  while [ -n "$left" ]; do
    cd -P "./$name" 2>/dev/null || refuse "$name is not a directory"
    inside "$(readlink /proc/self/cwd)"
    name=\${left%%/*} left=\${left#*/}
    [ ! -e "./$name" ] || continue
    if said=$(mkdir -m "$3" "./$name" 2>&1); then [ -z "$4" ] || attempt chown -h "$4" "./$name"
    else [ -d "./$name" ] || refuse "$said"; fi
  done
  attempt rm -df "$5"
  if [ -d "./$name" ]; then attempt mkdir "$5"; else attempt touch "$5"; fi
  attempt mount -n --no-canonicalize --bind "./$name" "$5"
  [ "$(stat -c %d:%i "$5")" = "$(stat -c %d:%i "./$name")" ] || refuse "it changed meanwhile"
)`;

/** `place` is a shell word for an absolute path. */
export function buildSubpathCommand(volume: string, subpath: VolumeSubpath, place: string): string {
  const words = [volume, subpath.path, subpath.mode, subpath.owner].map(shellQuote);
  return `subpath ${words.join(" ")} ${place}`;
}

/**
 * The shell version of `resolveProgram`, for a task with a mount namespace. It looks for the
 * program inside that namespace and gives the same error messages.
 */
import { shellQuote } from "../shell-quote.ts";

export interface ExecutableQuery {
  readonly directory: string;
  /** A path, or a name to look for. */
  readonly name: string;
  /** Directories, separated by colons. */
  readonly path: string;
}

/** Prints the program's absolute path; ends with 1 and the reason on stderr if there is none. */
export function buildFindExecutableScript({ directory, name, path }: ExecutableQuery): string {
  return `set -- ${[directory, name, path].map(shellQuote).join(" ")}\n${SCRIPT}`;
}

const SCRIPT = `no() { printf '%s\\n' "$1" >&2; exit 1; }
[ -e "$1" ] || no "chdir to \\"$1\\": no such file or directory"
[ -d "$1" ] || no "chdir to \\"$1\\": not a directory"
cd "$1" 2>/dev/null || no "chdir to \\"$1\\": permission denied"
found=
case $2 in
*/*)
  case $2 in /*) found=$2 ;; *) found=$1/\${2#./} ;; esac
  [ -e "$found" ] || no "exec: \\"$2\\": stat $found: no such file or directory"
  [ ! -d "$found" ] || no "exec: \\"$2\\": is a directory"
  [ -x "$found" ] || no "exec: \\"$2\\": permission denied" ;;
*)
  set -f; IFS=:
  for folder in $3; do
    case $folder in /*) ;; *) continue ;; esac
    if [ -f "$folder/$2" ] && [ -x "$folder/$2" ]; then found=$folder/$2; break; fi
  done
  [ -n "$found" ] || no "exec: \\"$2\\": executable file not found in \\$PATH" ;;
esac
printf '%s\\n' "$found"`;

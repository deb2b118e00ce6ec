/**
 * Keeps `crun` from ending before it has copied a terminal's output. If a program ends before
 * `crun` has begun to copy, `crun` prints the output as its own error: in red, with timestamps.
 *
 * `crun` waits for all its children. So the shell that becomes `crun` leaves it one more child. The
 * child ends when the program is gone and `crun` sleeps again, or a second after the program began.
 * On a busy machine, `crun` may take longer than that to start it.
 */

/** In seconds. They begin short, because a short program's client waits for the child too. */
const PAUSES = `${"0.005 ".repeat(6)}${"0.02 ".repeat(4)}${"0.05 ".repeat(4)}${"0.1 ".repeat(7)}`;

/**
 * Shell lines to run before `exec crun`. `pidFile` is a shell word for crun's `--pid-file`. The
 * child runs the command `last` before it ends.
 */
export function buildTerminalGuardScript(pidFile: string, last = ":"): string {
  return `{
  polls=0
  while [ -d /proc/$$ ] && [ ! -s ${pidFile} ]; do
    if [ $((polls += 1)) -le 20 ]; then sleep 0.005; else sleep 0.1; fi
  done
  for pause in ${PAUSES}; do
    sleep $pause
    [ -d /proc/$$ ] || break
    pid=
    read -r pid <${pidFile}
    [ -n "$pid" ] && [ ! -d "/proc/$pid" ] || continue
    read -r _ _ state _ </proc/$$/stat
    [ "$state" != S ] || break
  done
  ${last}
} </dev/null >/dev/null 2>&1 &`;
}

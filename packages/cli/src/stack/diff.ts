/** Compares two texts line by line, with some context around each change. */
import { structuredPatch } from "diff";

/** Unchanged lines shown around a change, as `diff -u` does. */
const CONTEXT = 3;
/** The time grows with the square of the changed lines. With more, all are shown as replaced. */
const CHANGED_LINES_MAX = 2000;
const OMITTED = "…";

/** Lines begin with "+", "-" or " ", and "…" marks omitted lines. Equal texts give no lines. */
export function diffLines(before: string, after: string): readonly string[] {
  const [old, next] = [splitLines(before), splitLines(after)];
  const patch = structuredPatch("", "", joinLines(old), joinLines(next), "", "", {
    context: CONTEXT,
    maxEditLength: CHANGED_LINES_MAX,
  });
  if (patch === undefined) {
    return [...old.map((line) => `-${line}`), ...next.map((line) => `+${line}`)];
  }

  const shown = patch.hunks.flatMap(({ oldStart, lines }) =>
    oldStart > 1 ? [OMITTED, ...lines] : lines,
  );
  const last = patch.hunks.at(-1);
  const omitsEnd = last !== undefined && last.oldStart + last.oldLines <= old.length;
  return omitsEnd ? [...shown, OMITTED] : shown;
}

function splitLines(text: string): readonly string[] {
  return text.replace(/\n$/, "").split("\n");
}

/** Without the last line end, the patch would have a remark about it. */
function joinLines(lines: readonly string[]): string {
  return `${lines.join("\n")}\n`;
}

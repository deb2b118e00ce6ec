/** Checks documents: the limits match the code. */
import type { Finding } from "./finding.ts";

/**
 * Every exported limit of a package must be a row of docs/internals/constants.md, and every row a
 * limit.
 */
export function checkLimits(
  limitFiles: ReadonlyMap<string, string>,
  document: string,
): readonly Finding[] {
  const findings: Finding[] = [];
  const known = new Set<string>();
  for (const [path, text] of limitFiles) {
    text.split("\n").forEach((line, at) => {
      const name = /^export const ([A-Z0-9_]+)/.exec(line)?.[1];
      if (name === undefined) return;
      known.add(name);
      if (document.includes(`\`${name}\``)) return;
      const advice = `add ${name} to docs/internals/constants.md (npm run tidy -- --write)`;
      findings.push({ path, line: at + 1, rule: "limits", advice });
    });
  }
  document.split("\n").forEach((line, at) => {
    const name = /^\| `([A-Z0-9_]+)`/.exec(line)?.[1];
    if (name === undefined || known.has(name)) return;
    const advice = `${name} is no limit any more: remove the row`;
    findings.push({ path: "docs/internals/constants.md", line: at + 1, rule: "limits", advice });
  });
  return findings;
}

/** docs/internals/constants.md from the limit files: name, value, the comment above it. */
export function renderLimits(limitFiles: ReadonlyMap<string, string>): string {
  const parts = [
    "# Limits",
    "",
    "Everything has one. Made from the `limits.ts` of each package",
    "",
  ];
  parts[2] += " by `npm run tidy -- --write`; do not edit by hand.";
  for (const [path, text] of limitFiles) {
    parts.push(`## ${path}`, "", "| Limit | Value | Why |", "|---|---|---|");
    for (const row of limitRows(text)) parts.push(row);
    parts.push("");
  }
  return parts.join("\n");
}

function limitRows(text: string): string[] {
  const pattern = /((?:^(?:\/\*\*| \*).*\n)+)?^export const ([A-Z0-9_]+)[^=]*=\s*([^;]+);/gm;
  return [...text.matchAll(pattern)].map(([, comment = "", name = "", value = ""]) => {
    const why = comment.replace(/^\s*(\/\*\*|\*\/|\*)\s?/gm, "").replace(/\s*\*\/\s*/g, " ");
    const cell = (cellText: string): string =>
      cellText.replace(/\s+/g, " ").trim().replaceAll("|", "\\|");
    return `| \`${name}\` | \`${cell(value)}\` | ${cell(why)} |`;
  });
}

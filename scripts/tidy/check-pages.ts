/** Checks Markdown pages: each has one title, and its links work here and in the npm package. */
import type { Finding } from "./finding.ts";

export interface Manual {
  /** The text of every page, by its path from the root. */
  readonly pages: ReadonlyMap<string, string>;
  readonly exists: (path: string) => boolean;
  /** The `files` of package.json. */
  readonly packaged: readonly string[];
}

/** npm includes these files in every package. */
const ALWAYS_PACKAGED = ["README.md", "LICENSE", "package.json"];

export function checkPages(manual: Manual): readonly Finding[] {
  return [...manual.pages].flatMap(([path, text]) => {
    const prose = withoutCodeBlocks(text);
    const findings: Finding[] = [];
    const titles = [...prose.matchAll(/^# /gm)].length;
    if (titles !== 1) {
      findings.push({ path, line: 1, rule: "one-title", advice: `${titles} H1 titles, not one` });
    }
    prose.split("\n").forEach((line, at) => {
      for (const [, link = ""] of line.matchAll(/\]\(([^)\s]+)\)/g)) {
        const advice = linkError(manual, path, link);
        if (advice !== undefined) findings.push({ path, line: at + 1, rule: "dead-link", advice });
      }
    });
    return findings;
  });
}

function linkError(manual: Manual, from: string, link: string): string | undefined {
  if (/^[a-z]+:/.test(link)) return undefined;
  const url = new URL(link, `file:///${from}`);
  const target = url.pathname.slice(1);
  if (!manual.exists(target)) return `${link} does not exist`;
  if (isPackaged(manual, from) && !isPackaged(manual, target)) {
    return `${link} is not in the npm package, but this page is`;
  }
  const page = manual.pages.get(target);
  if (url.hash === "" || page === undefined) return undefined;
  const anchor = decodeURIComponent(url.hash.slice(1));
  return anchorsIn(page).has(anchor) ? undefined : `${target} has no heading for #${anchor}`;
}

function isPackaged({ packaged }: Manual, path: string): boolean {
  return [...ALWAYS_PACKAGED, ...packaged].some((entry) => `${path}/`.startsWith(`${entry}/`));
}

/** The anchors that GitHub generates. Repeated headings get the suffixes -1, -2 and so on. */
export function anchorsIn(page: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ""] of withoutCodeBlocks(page).matchAll(/^#+ (.*)$/gm)) {
    const text = heading.replace(/\]\([^)]*\)/g, "").toLowerCase();
    const slug = text.replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-");
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count += 1) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  // An anchor in HTML keeps the links to a heading that is gone.
  for (const [, id = ""] of page.matchAll(/<a id="([^"]+)">/g)) anchors.add(id);
  return anchors;
}

/** Keeps the line numbers. */
export function withoutCodeBlocks(text: string): string {
  return text.replace(/```[\s\S]*?```/g, (block) => block.replace(/[^\n]/g, " "));
}

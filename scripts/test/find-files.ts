import { execFileSync } from "node:child_process";

/** The files that match a glob, tracked or new. It uses git, because Node 20 has no `globSync`. */
export function findFiles(pattern: string): string[] {
  const args = ["ls-files", "-co", "--exclude-standard", "--", `:(glob)${pattern}`];
  const listed = execFileSync("git", args, { encoding: "utf8" });
  return listed.split("\n").filter((line) => line !== "");
}

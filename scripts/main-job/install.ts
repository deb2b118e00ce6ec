/** How a stranger gets Skein. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { NewUser, Origin } from "./new-user.ts";

export async function install(stranger: NewUser, origin: Origin): Promise<void> {
  const { home, folder, repository } = stranger;
  if (origin === "tarball") {
    execFileSync("npm", ["pack", "--silent", "--ignore-scripts", "--pack-destination", home]);
  } else {
    // A separate clone, because git refuses to read another user's repository.
    execFileSync("git", ["clone", "--quiet", ".", repository]);
  }
  mkdirSync(folder);
  stranger.own();
  if (origin === "checkout") {
    await stranger.ok("git", ["clone", "--quiet", repository, "."]);
    return;
  }
  const source = origin === "git" ? `git+${pathToFileURL(repository).href}` : tarballIn(home);
  await stranger.ok("npm", ["install", "--no-audit", "--no-fund", source]);
}

function tarballIn(directory: string): string {
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  return join(directory, `skein-${version}.tgz`);
}

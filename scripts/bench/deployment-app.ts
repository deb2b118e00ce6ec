/** The app that the deployment benchmark changes: a web server for one page, beside large files. */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const APP_REPLICAS = 3;
export const FETCH_PAGE = ["busybox", "wget", "-qO-", "http://127.0.0.1:3000/"];

/** 200 MB in 2,844 files. As in a real project, most files are small and most bytes are not. */
const FILE_MIX = [
  { count: 4, bytes: 20_000_000 },
  { count: 40, bytes: 2_000_000 },
  { count: 300, bytes: 100_000 },
  { count: 2500, bytes: 4000 },
];
const FILES_PER_DIRECTORY = 20;

/** Returns a new directory with a Dockerfile that copies all of it onto `base`. */
export function createBuildContext(base: string, hasLargeFiles: boolean): string {
  const directory = mkdtempSync(join(tmpdir(), "app-"));
  const steps = [`FROM ${base}`, "COPY . /app", 'CMD ["httpd", "-f", "-p", "3000", "-h", "/app"]'];
  writeFileSync(join(directory, "Dockerfile"), `${steps.join("\n")}\n`);
  if (!hasLargeFiles) return directory;
  for (const { count, bytes } of FILE_MIX) {
    for (let at = 0; at < count; at += 1) {
      const folder = join(directory, "files", `${bytes}-${Math.floor(at / FILES_PER_DIRECTORY)}`);
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, `${at}.bin`), randomBytes(bytes));
    }
  }
  return directory;
}

export function writePage(directory: string, line: string): void {
  writeFileSync(join(directory, "index.html"), line);
}

/** Swarm ignores `build`. Returns the file's path. */
export function writeComposeFile(context: string, image: string): string {
  const web = {
    build: context,
    image,
    // httpd has no handler for SIGTERM, so each stop would take the whole grace period.
    stop_signal: "SIGKILL",
    healthcheck: { test: ["CMD", ...FETCH_PAGE], interval: "1s", start_period: "30s" },
    deploy: {
      replicas: APP_REPLICAS,
      // Swarm's virtual addresses need IPVS, which not every kernel has.
      endpoint_mode: "dnsrr",
      update_config: { order: "start-first" },
    },
  };
  const path = join(mkdtempSync(join(tmpdir(), "stack-")), "compose.yml");
  writeFileSync(path, JSON.stringify({ version: "3.8", services: { web } }));
  return path;
}

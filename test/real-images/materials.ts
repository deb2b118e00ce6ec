/** Inputs for the real images. They are downloaded once, cached, and served over loopback. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { runDownload } from "../support/download.ts";

export const HERE = fileURLToPath(new URL(".", import.meta.url));
export const { SKEIN_IMAGES_DIR: CACHE = "/var/cache/skein-real-images" } = process.env;
export const NPM_PACKAGES = join(CACHE, "node_modules");
const TESTCONTAINERS = [
  "testcontainers@11.14.0",
  "@testcontainers/postgresql@11.14.0",
  "pg@8.23.1",
];
const DEBIAN_PACKAGES = ["nginx", "postgresql", "python3-redis", "redis-server"];

function download(...command: readonly string[]): void {
  runDownload(command, { stdio: "inherit" });
}

/** Returns the path of an archive of Debian's root. `servePackages` serves the packages. */
export function downloadDebian(cache: string, suite: string, packages: readonly string[]): string {
  const root = join(cache, "debian.tar");
  if (!fs.existsSync(root)) download("sh", join(HERE, "make-debian.sh"), cache, suite, ...packages);
  return root;
}

/** Makes a build context for each image, under its name in `directory`. */
export function makeContexts(directory: string): void {
  const debian = downloadDebian(CACHE, "bookworm", DEBIAN_PACKAGES);
  if (!fs.existsSync(NPM_PACKAGES)) {
    download("npm", "install", "--prefix", CACHE, "--ignore-scripts", ...TESTCONTAINERS);
  }
  fs.cpSync(join(HERE, "images"), directory, { recursive: true });
  fs.copyFileSync(debian, join(directory, "debian/debian.tar"));
  const prefix = dirname(dirname(process.execPath));
  const files = ["bin/node", "lib/node_modules/npm"];
  execFileSync("tar", ["-cf", join(directory, "node/node.tar"), "-C", prefix, ...files]);
}

/** Serves the cached Debian packages to `apt-get` in builds. */
export async function servePackages(cache = CACHE, address = "127.0.0.1") {
  const server = http.createServer((request, response) => {
    const path = join(cache, "packages", basename(decodeURIComponent(request.url ?? "")));
    if (fs.statSync(path, { throwIfNoEntry: false })?.isFile()) response.end(fs.readFileSync(path));
    else response.writeHead(404).end();
  });
  await once(server.listen(0, address), "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://${address}:${port}`, close: () => server.close().closeAllConnections() };
}

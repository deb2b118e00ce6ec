/**
 * Builds the images that examples/traefik names: Traefik from conda-forge, Prometheus from Debian,
 * and this machine's Node.js. Each has the entrypoint, user and paths of the published image.
 */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { basename, join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { BUSYBOX } from "../images/busybox.ts";
import { runDownload } from "../support/download.ts";
import { CACHE, downloadPackages, listLibraries } from "./image.ts";

const TRAEFIK_VERSION = "3.7";
const NOBODY = 65_534;

export interface ToolImage {
  readonly name: string;
  /** The directory with the image's files. */
  readonly root: string;
  /** Dockerfile instructions, for `docker import --change`. */
  readonly changes: readonly string[];
}

export function buildToolImages(directory: string): readonly ToolImage[] {
  const unpacked = join(directory, "packages");
  for (const file of downloadPackages(["prometheus"])) execFileSync("dpkg", ["-x", file, unpacked]);
  const build = (program: string, libraries = listLibraries([program], unpacked)): string => {
    const root = join(directory, basename(program));
    const options = { dereference: true };
    fs.cpSync(program, join(root, "bin", basename(program)), options);
    for (const path of libraries) fs.cpSync(path, join(root, path), options);
    return root;
  };
  const prometheus = build(join(unpacked, "usr/bin/prometheus"));
  fs.mkdirSync(join(prometheus, "prometheus"));
  fs.chownSync(join(prometheus, "prometheus"), NOBODY, NOBODY);
  const node = build(process.execPath);
  fs.cpSync(BUSYBOX, join(node, "bin/wget"));
  return [
    {
      name: `traefik:v${TRAEFIK_VERSION}`,
      // It needs the dynamic loader, which ldd does not list for a program without libraries.
      root: build(downloadTraefik(), listLibraries(["/bin/sh"], unpacked)),
      changes: ['ENTRYPOINT ["/bin/traefik"]'],
    },
    {
      name: "prom/prometheus",
      root: prometheus,
      changes: [
        `USER ${NOBODY}`,
        'ENTRYPOINT ["/bin/prometheus"]',
        'CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
      ],
    },
    { name: "node:22-alpine", root: node, changes: ["ENV PATH=/bin"] },
  ];
}

function downloadTraefik(): string {
  const prefix = join(CACHE, `traefik-${TRAEFIK_VERSION}`);
  const program = join(prefix, "bin/traefik");
  if (fs.existsSync(program)) return program;
  if (findHostTool("micromamba") === "") {
    throw new Error(`Traefik is missing: install micromamba, or copy Traefik to ${program}`);
  }
  const wanted = ["--override-channels", "-c", "conda-forge", `traefik=${TRAEFIK_VERSION}`];
  runDownload(["micromamba", "create", "--yes", "--prefix", prefix, ...wanted]);
  return program;
}

/** How a node of Skein and of Docker Swarm is started, with default settings, and gets an image. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { buildRelease, LAST_RELEASE } from "../../test/support/last-release.ts";
import { REPOSITORY } from "../../test/support/local-cluster.ts";
import { BENCH_CGROUP } from "./isolation.ts";
import { callDockerApi, type Engine } from "./orchestrator.ts";
import { readProgramVersion } from "./requirements.ts";

const exec = promisify(execFile);
/** Another build can be measured, for a comparison of versions. */
export const SKEIN_ROOT = process.env["SKEIN_BENCH_ROOT"] ?? REPOSITORY;
export const CLI_PATH = "packages/cli/bin/skein";
/** dockerd and containerd write to /run, /etc and /opt, whatever their options say. */
const DOCKERD = `set -e
  for path in /etc /opt; do
    mkdir -p /run/upper$path /run/work$path
    mount -n -t overlay -o lowerdir=$path,upperdir=/run/upper$path,workdir=/run/work$path none $path
  done
  mkdir -p /etc/docker
  mount -n -t tmpfs tmpfs /etc/docker
  exec dockerd --host "unix://$0/docker.sock" --data-root "$0/data" --cgroup-parent "/$1" \\
    --exec-opt native.cgroupdriver=cgroupfs --insecure-registry 10.200.0.0/16`;

export const SKEIN_ENGINE = createSkeinEngine(SKEIN_ROOT);

/** Returns a built checkout of the last release. It goes with the temporary directory. */
export function prepareBaseline(): string {
  const given = process.env["SKEIN_BENCH_BASELINE"];
  return given ?? buildRelease(LAST_RELEASE).root;
}

export function createSkeinEngine(root: string): Engine {
  return {
    name: "Skein",
    socket: "skein.sock",
    command: (directory, name) => [
      process.execPath,
      join(root, "packages/worker/dist/skein-worker.mjs"),
      ...["--state-dir", directory, "--name", name],
    ],
    loadImage: async ({ archive, name }, manager) => {
      const env = { ...process.env, SKEIN_HOST: `unix://${manager}` };
      await exec(process.execPath, [join(root, CLI_PATH), "image", "load", archive], { env });
      return name;
    },
  };
}

export const SWARM_ENGINE: Engine = {
  name: `Swarm ${readProgramVersion("dockerd")}`,
  socket: "docker.sock",
  command: (directory) => ["sh", "-c", DOCKERD, directory, BENCH_CGROUP],
  // For an image's id, Swarm asks no registry.
  loadImage: async ({ archive, name }, _manager, workers) => {
    let id = "";
    for (const socket of workers) {
      await exec("docker", [`--host=unix://${socket}`, "load", "-i", archive]);
      id = textAt(await callDockerApi(socket, `GET /images/${name}/json`), "Id");
    }
    return id;
  },
};

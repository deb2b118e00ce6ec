/** The programs and privileges that benchmarks use, and how to get them. */
import { spawnSync } from "node:child_process";

/** Each program's Debian package, if it has one, and the argument that prints its version. */
const PROGRAMS = {
  busybox: ["busybox-static", "--help"],
  caddy: ["caddy", "version"],
  containerd: ["containerd", "--version"],
  crun: ["crun", "--version"],
  curl: ["curl", "--version"],
  docker: ["docker.io", "--version"],
  "docker-registry": ["docker-registry", "--version"],
  dockerd: ["docker.io", "--version"],
  etcd: ["etcd-server", "--version"],
  h2load: ["nghttp2-client", "--version"],
  haproxy: ["haproxy", "-v"],
  iperf3: ["iperf3", "--version"],
  iptables: ["iptables", "--version"],
  nginx: ["nginx", "-v"],
  openssl: ["openssl", "version"],
  pgbench: ["postgresql", "--version"],
  restic: ["restic", "version"],
  runc: ["runc", "--version"],
  socat: ["socat", "-V"],
  traefik: [undefined, "version"],
  wrk: ["wrk", "--version"],
} as const;

export type BenchProgram = keyof typeof PROGRAMS;
export type BenchRequirement = BenchProgram | "root";

export const SWARM_REQUIREMENTS: readonly BenchRequirement[] = [
  "root",
  "dockerd",
  "docker",
  "containerd",
  "runc",
  "iptables",
  "busybox",
];

/** Returns undefined if the program is not on PATH. */
export function readProgramVersion(program: BenchProgram): string | undefined {
  const { error, stdout, stderr } = spawnSync(program, [PROGRAMS[program][1]]);
  if (error !== undefined) return undefined;
  return /\d+(\.\d+)+/.exec(`${stdout}${stderr}`)?.[0] ?? "unknown";
}

/** Returns the cause and the remedy for each requirement that is not met. */
export function listMissingRequirements(all: readonly BenchRequirement[] = []): readonly string[] {
  return all.flatMap((name) => {
    if (name === "root") return process.getuid?.() === 0 ? [] : "namespaces need root: use sudo";
    if (readProgramVersion(name) !== undefined) return [];
    const [debian] = PROGRAMS[name];
    const remedy = debian === undefined ? "it from conda-forge" : `Debian's package ${debian}`;
    return `${name} is not on PATH: install ${remedy}`;
  });
}

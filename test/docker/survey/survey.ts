/**
 * Asks a running cluster which Docker endpoints, commands and flags it supports.
 * scripts/docker-api.ts turns the result into docs/reference/docker-api.md, and a test rechecks it.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { API_ROUTES } from "@skein/common/api/routes";
import { makeImage } from "../../support/image.ts";
import { serveRegistry } from "../../support/image-registry.ts";
import { type LocalCluster, REPOSITORY } from "../../support/local-cluster.ts";
import { until } from "../../support/wait.ts";
import { COMMANDS, type Command, CREATE_STOPPED, STANDALONE } from "./commands.ts";
import { SAMPLES } from "./endpoints.ts";
import { LIMITED, REFUSED_HERE } from "./limitations.ts";

/** `untried` marks a flag that has no sample value. */
export type Support = "yes" | "limited" | "no" | "untried";

export interface Finding {
  /** "GET /services", "service create", "service create --name". */
  readonly what: string;
  readonly verdict: Support;
  /** Explains a verdict other than `yes`. */
  readonly reason: string;
}

export interface Survey {
  readonly endpoints: readonly Finding[];
  readonly commands: readonly Finding[];
}

export interface SurveyOptions {
  readonly cli: string;
  /** Selects the commands whose flags are tried too. Defaults to all. */
  readonly withFlags?: (command: string) => boolean;
}

export async function survey(cluster: LocalCluster, options: SurveyOptions): Promise<Survey> {
  const { cli, withFlags = () => true } = options;
  const image = makeImage(join(cluster.stateDir, "image"));
  const registry = await serveRegistry(image);
  const fill = (arg: string): string =>
    arg
      .replace("{pool}", poolPrefix(cluster))
      .replace("{image}", image.archive)
      .replace("{registry}", registry.address);
  const docker = (args: readonly string[], input = ""): Promise<Ran> =>
    run(cluster, { cli, args: args.map(fill), input });
  await prepare(cluster, docker);
  const commands: Finding[] = [];
  for (const command of COMMANDS) {
    commands.push(await tryCommand(command, docker, []));
    if (withFlags(command.name)) commands.push(...(await tryFlags(command, docker)));
  }
  for (const args of STANDALONE.before) await docker(args);
  await docker(["run", "-d", "--name", "plain", ...SLEEP]);
  const endpoints = await tryEndpoints(cluster);
  registry.close();
  return { endpoints, commands };
}

/** Returns the prefix of the cluster's address pool. Another cluster may hold the first pool. */
function poolPrefix(cluster: LocalCluster): string {
  const [, , index] = (cluster.nodes()[0]?.address ?? "").split(".");
  return `10.${64 + Number(index)}`;
}

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

type Docker = (args: readonly string[], input?: string) => Promise<Ran>;

const SLEEP = ["host", "sleep", "6000"];

async function prepare(cluster: LocalCluster, run: Docker): Promise<void> {
  const docker: Docker = async (args, input) => {
    const ran = await run(args, input);
    if (ran.code !== 0) throw new Error(`docker ${args.join(" ")}: ${ran.err}`);
    return ran;
  };
  const at = ["--workdir", REPOSITORY, "--stop-grace-period", "1s"];
  await docker(["service", "create", "-d", "--name", "web", "--replicas", "2", ...at, ...SLEEP]);
  for (const name of ["gone", "over"]) {
    const once = ["--restart-condition", "none"];
    await docker(["service", "create", "-d", "--name", name, ...once, "host", "true"]);
  }
  await docker(["config", "create", "survey", "-"], "a=1");
  await docker(["secret", "create", "survey", "-"], "a=1");
  await docker(["network", "create", "-d", "overlay", "survey"]);
  await docker(["volume", "create", "survey"]);
  await docker(["load", "-i", "{image}"]);
  await docker(CREATE_STOPPED);
  await until(30_000, "the survey's tasks", async () => {
    const ended = await docker(["ps", "-aq", "--filter", "name=over.1", "--filter", "exited=0"]);
    return (await cluster.running("web")).length === 2 && ended.out !== "";
  });
}

async function tryFlags(command: Command, docker: Docker): Promise<readonly Finding[]> {
  const { name, flags, always = [] } = command;
  if (flags === undefined) return [];
  const found: Finding[] = [];
  for (const flag of await listFlags(name, docker)) {
    const sample = flags[flag];
    // A flag in `always` was already tested along with the command itself.
    if (sample === undefined && (always.includes(flag) || OF_THE_CLIENT.has(flag))) continue;
    const what = `${name} ${flag}`;
    if (sample === undefined) {
      found.push({ what, verdict: "untried", reason: "not tried" });
      continue;
    }
    const args = sample === true ? [flag] : [flag, ...sample];
    found.push(await tryCommand(command, docker, args));
  }
  return found;
}

/** Flags that the CLI handles by itself, without the server. */
const OF_THE_CLIENT: ReadonlySet<string> = new Set([
  ...["--help", "--follow", "--no-stdin", "--sig-proxy", "--follow-link", "--no-resolve-image"],
  ...["--cidfile", "--disable-content-trust", "--label-file", "--use-api-socket", "--tree"],
]);

/** `flags` is empty, or one flag with its sample arguments. */
async function tryCommand(
  command: Command,
  docker: Docker,
  flags: readonly string[],
): Promise<Finding> {
  const what = [command.name, ...flags.slice(0, 1)].join(" ");
  const args = command.flagArgs?.[flags[0] ?? ""] ?? command.args;
  const first = finding(what, await tryOnce({ ...command, args }, docker, flags));
  if (first.verdict !== "no" || command.hostArgs === undefined) return first;
  const second = await tryOnce({ ...command, args: command.hostArgs }, docker, flags);
  if (second.code !== second.expected) return first;
  return { what, verdict: "limited", reason: `Only with the image \`host\`. ${first.reason}` };
}

let number = 0;

async function tryOnce(
  command: Command,
  docker: Docker,
  flags: readonly string[],
): Promise<Ran & { readonly expected: number }> {
  number += 1;
  const fill = (args: readonly string[]): readonly string[] =>
    args.map((arg) => arg.replace("{n}", String(number)).replace("{ended}", "over.1"));
  const flagBefore = command.flagBefore?.[flags[0] ?? ""] ?? [];
  for (const before of [...(command.before ?? []), ...flagBefore]) await docker(fill(before));
  const always = command.always ?? [];
  const args = [...command.name.split(" "), ...always, ...flags, ...command.args];
  const ran = await docker(fill(args), command.input);
  for (const after of command.after ?? []) await docker(fill(after));
  return { ...ran, expected: command.code ?? 0 };
}

function finding(what: string, ran: Ran & { readonly expected: number }): Finding {
  if (ran.code === ran.expected) return supported(what);
  const { message, note } = REFUSED_HERE[what] ?? {};
  if (note !== undefined && message?.test(ran.err))
    return { what, verdict: "limited", reason: note };
  const lines = ran.err.split("\n").filter((text) => text.trim() !== "");
  const line = lines.find((text) => text.includes("Error")) ?? lines[0] ?? `exit ${ran.code}`;
  const reason = line.replace(/^.*?(Error response from daemon|Error): /, "").replace(ID, "ID");
  return { what, verdict: "no", reason: reason.replace(NAME, "NAME") };
}

function supported(what: string): Finding {
  const reason = LIMITED[what] ?? "";
  return { what, verdict: reason === "" ? "yes" : "limited", reason };
}

/** Ids and paths differ from run to run. */
const ID = /\b[0-9a-z]{25}\b|\b[0-9a-f]{64}\b/g;

/** Names that the survey generated. */
const NAME = /\b[scnv]\d+\b/g;

/** Reads the long names of a command's flags from its help. */
async function listFlags(name: string, docker: Docker): Promise<readonly string[]> {
  const { out } = await docker([...name.split(" "), "--help"]);
  const found = [...out.matchAll(/^ {2,6}(?:-\w, )?(--[a-z][a-z0-9-]+)/gm)].map(
    (match) => match[1] ?? "",
  );
  return [...new Set(found)];
}

async function tryEndpoints(cluster: LocalCluster): Promise<readonly Finding[]> {
  const [task] = (await cluster.running("web")) as { readonly ID: string }[];
  const found: Finding[] = [];
  for (const { method, path } of API_ROUTES) {
    const what = `${method} ${path}`;
    if (path.startsWith("/skein/") || path === "/metrics" || path === "/grpc") continue;
    const sample = SAMPLES[what] ?? {};
    const exec = path.startsWith("/exec/") ? await makeExec(cluster) : "";
    const created = sample.subject === "{created}" ? await makeContainer(cluster) : "";
    const subject = (sample.subject ?? "")
      .replace("{created}", created)
      .replace("{task}", task?.ID ?? "")
      .replace("{exec}", exec)
      .replace("{ended}", "over.1");
    const target = path.replace(/\{\w+\}/, subject);
    const query = sample.query === undefined ? "" : `?${sample.query}`;
    const response = await cluster.request(`${method} ${target}${query}`, { body: sample.body });
    if (created !== "") await cluster.request(`DELETE /containers/${created}`);
    const { status, message } = response;
    const isThere = status < 400 || sample.also?.includes(status) === true;
    const reason = String(message ?? status).replace(ID, "ID");
    found.push(isThere ? supported(what) : { what, verdict: "no", reason });
  }
  return found;
}

async function makeContainer(cluster: LocalCluster): Promise<string> {
  const body = { Image: "tools:v1", HostConfig: { NetworkMode: "none" } };
  const created = await cluster.request("POST /containers/create", { body });
  return (created.body as { readonly Id?: string }).Id ?? "";
}

async function makeExec(cluster: LocalCluster): Promise<string> {
  const body = { Cmd: ["sleep", "1"] };
  const created = await cluster.request("POST /containers/web.1/exec", { body });
  return (created.body as { readonly Id?: string }).Id ?? "";
}

interface Call {
  readonly cli: string;
  readonly args: readonly string[];
  readonly input: string;
}

function run(cluster: LocalCluster, { cli, args, input }: Call): Promise<Ran> {
  const host = `unix://${join(cluster.stateDir, "skein.sock")}`;
  const env = { ...process.env, DOCKER_HOST: host, DOCKER_CONFIG: cluster.stateDir };
  return new Promise((resolve, reject) => {
    const child = spawn(cli, args, { env, timeout: 20_000 });
    let out = "";
    let err = "";
    child.stdout.on("data", (chunk) => {
      out += String(chunk);
    });
    child.stderr.on("data", (chunk) => {
      err += String(chunk);
    });
    child.stdin.on("error", () => undefined);
    child.stdin.end(input);
    child.on("error", reject);
    child.on("close", (code) => resolve({ code: code ?? 124, out, err }));
  });
}

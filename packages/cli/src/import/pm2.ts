/**
 * Converts PM2's ecosystem file, already parsed, to services. Pure.
 *
 * Every key is either converted or reported. None is dropped silently.
 */
import { escapeDollars } from "@skein/compose/interpolate";
import type { YamlMap, YamlTree } from "@skein/compose/tree";
import { isList, isMap, mapAt, scalarText } from "@skein/compose/tree";
import type { ImportResult } from "./imported.ts";
import { ImportReport, ServiceNameAllocator, toComposeEnvironment } from "./imported.ts";
import { explainPm2Key, normalizePm2Keys } from "./pm2-keys.ts";

export interface Pm2ImportOptions {
  /** As in `pm2 start --env`: "production" lets `env_production` override `env`. */
  readonly env: string | undefined;
  /** The number of processors of this machine, for `instances: "max"`. */
  readonly cpus: number;
}

interface App {
  readonly app: YamlMap;
  readonly name: string;
  readonly report: ImportReport;
  readonly options: Pm2ImportOptions;
}

/** The applications are in `apps`, in `pm2`, or are the whole file, as a list or a single one. */
export function importPm2(tree: YamlTree, options: Pm2ImportOptions): ImportResult {
  const report = new ImportReport();
  const top: YamlMap = isMap(tree) ? tree : { apps: tree };
  const key = ["apps", "pm2"].find((name) => Object.hasOwn(top, name));
  for (const other of Object.keys(top)) {
    const reason = TOP[other] ?? (key === undefined ? undefined : "has no equivalent");
    if (other !== key && reason !== undefined) report.add("", other, reason);
  }
  const found = key === undefined ? without(top, Object.keys(TOP)) : (top[key] ?? null);
  const names = new ServiceNameAllocator();
  const services: Record<string, YamlTree> = {};
  for (const [index, entry] of (isList(found) ? found : [found]).entries()) {
    const app = isMap(entry) ? normalizePm2Keys(entry) : {};
    const script = scalarText(app["script"]) ?? "";
    if (script === "") {
      report.add("apps", String(index), "skipped because it has no script");
      continue;
    }
    const file = (script.split("/").at(-1) ?? "").replace(/\.\w+$/, "");
    const given = scalarText(app["name"]) ?? file;
    const name = names.take(given, file);
    if (name !== given) report.add("apps", given, `renamed to ${name}`);
    services[name] = toService({ app, name, report, options });
  }
  return { tree: { services }, report: report.findings };
}

const TOP: Readonly<Record<string, string>> = {
  deploy: "pm2 deploy copies files over SSH; copy them to the nodes before you deploy the stack",
  static: "there is no static file server; run one as a service",
};

function without(map: YamlMap, keys: readonly string[]): YamlMap {
  return Object.fromEntries(Object.entries(map).filter(([key]) => !keys.includes(key)));
}

function toService(given: App): YamlMap {
  const { app, name, report, options } = given;
  const { env } = options;
  for (const key of Object.keys(app)) {
    const reason = explainPm2Key(key, env);
    if (reason !== undefined) report.add(`apps.${name}`, key, reason);
  }
  const chosen = env === undefined ? {} : mapAt(app, `env_${env}`);
  const command = buildCommand(given);
  const environment = toComposeEnvironment({
    // PM2 sets this too, so that Python's output appears at once.
    ...(/python/.test(command[0] ?? "") ? { PYTHONUNBUFFERED: 1 } : {}),
    ...mapAt(app, "env"),
    ...chosen,
    ...(app["port"] === undefined ? {} : { PORT: app["port"] }),
  });
  const port = scalarText(environment["PORT"]);
  const grace = scalarText(app["kill_timeout"]);
  return {
    image: "host",
    command,
    ...(app["cwd"] === undefined ? {} : { working_dir: scalarText(app["cwd"]) ?? "" }),
    ...(app["uid"] === undefined ? {} : { user: scalarText(app["uid"]) ?? "" }),
    ...(Object.keys(environment).length === 0 ? {} : { environment }),
    ...(port === undefined || !/^\d+$/.test(port) ? {} : { ports: [`${port}:${port}`] }),
    ...(grace === undefined ? {} : { stop_grace_period: milliseconds(grace) }),
    deploy: buildDeploy(given),
  };
}

/** Builds the command from the interpreter, the script and the arguments. */
function buildCommand({ app }: App): readonly string[] {
  const script = scalarText(app["script"]) ?? "";
  // PM2 runs a script with spaces in a shell, and ignores the interpreter and arguments.
  if (/\s/.test(script)) return ["bash", "-c", escapeDollars(script)];
  const interpreter = scalarText(app["exec_interpreter"]);
  const by = interpreter ?? INTERPRETERS[/\.(\w+)$/.exec(script)?.[1] ?? ""] ?? "none";
  const run = by === "none" ? [script] : [by, ...splitArgs(app["node_args"]), script];
  return [...run, ...splitArgs(app["args"])].map((arg) => escapeDollars(arg));
}

const INTERPRETERS: Readonly<Record<string, string>> = {
  js: "node",
  mjs: "node",
  cjs: "node",
  ts: "bun",
  tsx: "bun",
  coffee: "coffee",
  ls: "lsc",
  py: "python3",
  sh: "bash",
  rb: "ruby",
  pl: "perl",
  php: "php",
};

/** Quotes group a word. Quotes after `=` are kept, because PM2 passes them to the program. */
const ARGUMENT = /[^\s"'=]+=(?:"[^"]*"|'[^']*')|"([^"]*)"|'([^']*)'|\S+/g;

function splitArgs(tree: YamlTree | undefined): readonly string[] {
  if (isList(tree)) return tree.map((arg) => scalarText(arg) ?? "");
  const found = [...(scalarText(tree) ?? "").matchAll(ARGUMENT)];
  return found
    .map(([all, doubleQuoted, singleQuoted]) => doubleQuoted ?? singleQuoted ?? all)
    .filter((arg) => arg !== "");
}

function buildDeploy({ app, name, report, options }: App): YamlMap {
  const given = scalarText(app["cron_restart"]);
  const cron = given === "0" ? undefined : given;
  const isJob = app["autorestart"] === false && cron !== undefined;
  if (cron !== undefined && !isJob) {
    const reason = "scheduled restarts are not supported; use a scheduled job";
    report.add(`apps.${name}`, "cron_restart", reason);
  }
  const instances = countInstances(app["instances"], options);
  if (instances.isGuess) {
    const reason = `set to ${instances.count}, based on this machine's number of CPUs`;
    report.add(`apps.${name}`, "instances", reason);
  }
  const replicas = app["autostart"] === false ? 0 : instances.count;
  const memory = scalarText(app["max_memory_restart"]);
  const restart = buildRestartPolicy(app, isJob);
  return {
    ...(isJob ? { mode: "replicated-job", labels: { "skein.schedule": cron } } : {}),
    ...(replicas === 1 ? {} : { replicas }),
    ...(memory === undefined ? {} : { resources: { limits: { memory } } }),
    ...(Object.keys(restart).length === 0 ? {} : { restart_policy: restart }),
  };
}

function buildRestartPolicy(app: YamlMap, isJob: boolean): YamlMap {
  const max = app["max_restarts"];
  const delay = scalarText(app["restart_delay"]);
  return {
    ...(app["autorestart"] === false && !isJob ? { condition: "none" } : {}),
    ...(typeof max === "number" ? { max_attempts: max } : {}),
    ...(delay === undefined ? {} : { delay: milliseconds(delay) }),
  };
}

/** PM2 counts back from the number of processors: 0 and "max" are all of them, -1 all but one. */
function countInstances(tree: YamlTree | undefined, { cpus }: Pm2ImportOptions) {
  if (tree === undefined || tree === null) return { count: 1, isGuess: false };
  const count = Number.parseInt(scalarText(tree) ?? "", 10) || 0;
  if (count > 0) return { count, isGuess: false };
  return { count: Math.max(1, cpus + count), isGuess: true };
}

function milliseconds(text: string): string {
  return /^\d+$/.test(text) ? `${text}ms` : text;
}

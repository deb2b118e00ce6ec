/** The keys of a PM2 application: their aliases, and why some cannot be imported. */
import type { YamlMap } from "@skein/compose/tree";

/** Aliases of keys. Every key may also be written in camel case. */
const ALIASES: Readonly<Record<string, string>> = {
  exec: "script",
  cmd: "script",
  command: "script",
  interpreter: "exec_interpreter",
  interpreter_args: "node_args",
  cron: "cron_restart",
  user: "uid",
  out: "out_file",
  output: "out_file",
  out_log: "out_file",
  error: "error_file",
  err: "error_file",
  err_file: "error_file",
  err_log: "error_file",
  log: "log_file",
  pid: "pid_file",
  combine_logs: "merge_logs",
};

/** Renames each key to its canonical name in PM2. */
export function normalizePm2Keys(app: YamlMap): YamlMap {
  const plain = new Map<string, YamlMap[string]>();
  for (const [key, value] of Object.entries(app)) {
    const snake = key.startsWith("env_")
      ? key
      : key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    const name = ALIASES[snake] ?? snake;
    if (!plain.has(name) || name === key) plain.set(name, value);
  }
  return Object.fromEntries(plain);
}

const CONVERTED: ReadonlySet<string> = new Set([
  ...["name", "script", "args", "cwd", "env", "port", "uid", "instances", "exec_interpreter"],
  ...["node_args", "autostart", "autorestart", "cron_restart", "max_restarts", "restart_delay"],
  ...["kill_timeout"],
]);

const LOGS = "nodes store the output; read it with skein service logs";
const READY = "a task is ready once its port accepts a connection";
const WATCH = "files are not watched; deploy again after a change";
const SLOT = "a task's number is in SKEIN_TASK_SLOT";
const METRICS = "PM2's metrics are not collected";

const REASONS: Readonly<Record<string, string>> = {
  exec_mode:
    "each instance is a separate task, and published ports balance connections across them",
  max_memory_restart: "converted to a memory limit: a task that exceeds it is killed and replaced",
  watch: WATCH,
  ignore_watch: WATCH,
  watch_delay: WATCH,
  watch_options: WATCH,
  wait_ready: READY,
  listen_timeout: READY,
  increment_var: SLOT,
  instance_var: SLOT,
  log_file: LOGS,
  out_file: LOGS,
  error_file: LOGS,
  merge_logs: LOGS,
  disable_logs: LOGS,
  log_type: LOGS,
  log_date_format: LOGS,
  time: LOGS,
  pmx: METRICS,
  automation: METRICS,
  trace: METRICS,
  deep_monitoring: METRICS,
  io: METRICS,
  min_uptime: "use deploy.update_config.monitor",
  exp_backoff_restart_delay: "restarts already use exponential backoff",
  stop_exit_codes:
    "deploy.restart_policy.condition on-failure does not restart a task that exits with 0",
  shutdown_with_message: "tasks are stopped with SIGTERM",
  treekill: "the whole process group is always stopped",
  source_map_support: "use node_args --enable-source-maps",
  filter_env: "a task has only the variables that are listed here",
  gid: "a task has the groups of its user",
  namespace: "the stack's name is the namespace",
  force: "services have unique names, so a script may run more than once",
  pid_file: "skein inspect shows a task's process",
  vizion: "version control metadata is not read",
  post_update: "run it as a job that the service depends on",
};

/** Says why a key is dropped or changed. Returns undefined if it is imported as it is. */
export function explainPm2Key(key: string, env: string | undefined): string | undefined {
  if (CONVERTED.has(key) || (env !== undefined && key === `env_${env}`)) return undefined;
  const [, other] = /^env_(\S+)$/.exec(key) ?? [];
  if (other !== undefined) return `skipped; use skein import --env ${other} to include it`;
  return REASONS[key] ?? "has no equivalent";
}

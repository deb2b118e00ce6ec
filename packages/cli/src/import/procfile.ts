/** Makes a service of each line of a Procfile. `release` becomes a job that the others wait for. */
import { escapeDollars } from "@skein/compose/interpolate";
import type { YamlMap, YamlTree } from "@skein/compose/tree";
import { ImportReport, type ImportResult, ServiceNameAllocator } from "./imported.ts";

/** Foreman gives this port to the first process, so users expect it for `web`. */
const WEB_PORT = 5000;
const RELEASE = "release";

/** Returns the command of each process. Adds the lines that it cannot use to `report`. */
export function parseProcfile(text: string, report: ImportReport): ReadonlyMap<string, string> {
  const processes = new Map<string, string>();
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    if (line.trim() === "" || line.startsWith("#")) continue;
    const [, name, command] = /^([\p{L}\p{N}\p{M}_.-]+)\s*:\s*(.+)$/u.exec(line) ?? [];
    if (name === undefined || command === undefined) {
      report.add("", `line ${index + 1}`, "expected `name: command`");
      continue;
    }
    if (processes.has(name)) report.add("", name, "defined twice; the last definition is used");
    processes.set(name, command.trim());
  }
  return processes;
}

export function importProcfile(text: string): ImportResult {
  const report = new ImportReport();
  const processes = parseProcfile(text, report);
  const names = new ServiceNameAllocator();
  const services = [...processes].map(([name, command]) => {
    const waits = name !== RELEASE && processes.has(RELEASE);
    const service = names.take(name);
    if (service !== name) report.add("", name, `renamed to ${service}`);
    return [service, toService(name, command, waits)] as const;
  });
  if (processes.has("web")) {
    const reason =
      `publishes port \${PORT:-${WEB_PORT}}; ` +
      `the program must listen on $PORT, which is ${WEB_PORT}`;
    report.add("", "web", reason);
  }
  return { tree: { services: Object.fromEntries(services) }, report: report.findings };
}

function toService(name: string, command: string, waits: boolean): YamlMap {
  const after: YamlTree = { [RELEASE]: { condition: "service_completed_successfully" } };
  const job: YamlTree = { mode: "replicated-job", restart_policy: { condition: "on-failure" } };
  return {
    image: "host",
    command: ["/bin/sh", "-c", escapeDollars(command)],
    env_file: [{ path: ".env", required: false }],
    ...(name === "web" ? { ports: [`\${PORT:-${WEB_PORT}}:${WEB_PORT}`] } : {}),
    ...(waits ? { depends_on: after } : {}),
    ...(name === RELEASE ? { deploy: job } : { restart: "always" }),
  };
}

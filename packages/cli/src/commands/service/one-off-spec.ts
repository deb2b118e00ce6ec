/** Builds the job that `skein service run` creates from a service. */
import type { ApiService } from "@skein/common/api/objects";
import type { Labels } from "@skein/common/model/labels/row";
import {
  indexSecrets,
  renameSecretsInEnv,
  SECRET_ENV_PREFIX,
} from "@skein/common/model/secret-env";
import { STACK_LABEL } from "@skein/common/model/stack";
import { expandServiceLabels, expandTemplateWith } from "@skein/common/model/template";
import { fail } from "@skein/common/result";
import { textAt } from "../../api/json-path.ts";
import { getServiceName } from "../shared/requests.ts";
import { ensureObjectAt, getContainerSpec, type SpecJson, stringsAt } from "./spec.ts";

export interface OneOffOptions {
  /** Makes the job's name unique. */
  readonly suffix: string;
  /** Empty: the service's own command. */
  readonly command: readonly string[];
  /** "KEY=value" */
  readonly env: readonly string[];
  /** The slot of the service's first task, if it has one. */
  readonly slot?: number | undefined;
  /** The node that the job must run on. */
  readonly nodeId: string | undefined;
}

/** The longest name of a service. */
const NAME_LENGTH_MAX = 63;

/** The job is not part of the stack, and the variables in `replaced` come from no secret. */
function buildContainerLabels(service: ApiService, replaced: readonly string[]): Labels {
  const { Labels: all = {}, Secrets = [] } = service.Spec.TaskTemplate?.ContainerSpec ?? {};
  const dropped = [STACK_LABEL, ...replaced.map((name) => SECRET_ENV_PREFIX + name)];
  const labels = Object.fromEntries(
    Object.entries(all).filter(([name]) => !dropped.includes(name)),
  );

  const files = Secrets.map((secret) => {
    const name = textAt(secret, "SecretName");
    return { name, target: textAt(secret, "File", "Name") || name };
  });
  const secrets = indexSecrets(files, all[STACK_LABEL]);
  return renameSecretsInEnv(labels, (name) => secrets.get(name)?.target ?? name);
}

/** The job gets no ports, aliases or routing labels, so no request for the service reaches it. */
export function buildOneOffSpec(service: ApiService, options: OneOffOptions): SpecJson {
  const name = getServiceName(service);
  const ending = `-run-${options.suffix}`;
  const { LogDriver: _driver, Networks = [], ...template } = service.Spec.TaskTemplate ?? {};
  // If several tasks may write to the volumes at once, so may the job.
  const sharing = service.Spec.Labels?.["skein.update.volumes"];
  const spec: SpecJson = {
    Name: `${name.slice(0, NAME_LENGTH_MAX - ending.length)}${ending}`,
    Labels: { "skein.one-off": name, ...(sharing && { "skein.update.volumes": sharing }) },
    TaskTemplate: {
      ...structuredClone(template),
      Networks: Networks.map(({ Target }) => ({ Target })),
      RestartPolicy: { Condition: "none" },
      ForceUpdate: 0,
    },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: { Mode: "dnsrr" },
  };
  const container = getContainerSpec(spec);
  Object.assign(container, { Healthcheck: { Test: ["NONE"] }, TTY: false, OpenStdin: false });
  // Other tasks resolve a task's hostname.
  delete container["Hostname"];
  container["Labels"] = buildContainerLabels(service, options.env.map(getVariableName));
  if (options.command.length > 0) container["Args"] = options.command;
  const replaced = new Set(options.env.map(getVariableName));
  const inherited = stringsAt(container, [], "Env").filter(
    (entry) => !replaced.has(getVariableName(entry)),
  );
  container["Env"] = [...inherited, ...options.env];
  for (const mount of listNamedVolumeMounts(container)) {
    expandMount(mount, (text) => expandAsOriginal(text, service, options.slot));
  }
  if (options.nodeId !== undefined) {
    const placement = ensureObjectAt(spec, "TaskTemplate", "Placement");
    placement["Constraints"] = [
      ...stringsAt(placement, [], "Constraints"),
      `node.id==${options.nodeId}`,
    ];
  }
  return spec;
}

function getVariableName(entry: string): string {
  return entry.split("=")[0] ?? "";
}

export function listNamedVolumeMounts({ Mounts: mounts }: SpecJson): readonly SpecJson[] {
  if (!Array.isArray(mounts)) return [];
  return mounts.filter(({ Type, Source }) => Type === "volume" && Boolean(Source));
}

function expandMount(mount: SpecJson, expand: (text: string) => string): void {
  mount["Source"] = expand(textAt(mount, "Source"));
  const path = ["VolumeOptions", "DriverConfig", "Options"];
  const device = textAt(mount, ...path, "device");
  if (device !== "") ensureObjectAt(mount, ...path)["device"] = expand(device);
}

/** Fills in the fields that would differ for the job. Its node expands the others. */
function expandAsOriginal(text: string, service: ApiService, slot: number | undefined): string {
  const { Mode: mode = {}, Labels: labels = {} } = service.Spec;
  const isGlobal = "Global" in mode || "GlobalJob" in mode;
  const operands: Readonly<Record<string, string>> = {
    ".Service.ID": `"${service.ID}"`,
    ".Service.Name": `"${getServiceName(service)}"`,
    ".Task.Slot": isGlobal ? ".Node.ID" : `"${"ReplicatedJob" in mode ? 0 : (slot ?? 1)}"`,
  };
  const filled = expandServiceLabels(text, labels).replaceAll(/\{\{.*?\}\}/g, (action) =>
    action.replaceAll(/(\.\w+)+/g, (field) => operands[field] ?? field),
  );
  const plain = expandTemplateWith(filled, (field) => fail(field));
  return plain.ok ? plain.value : filled;
}

/**
 * Converts a stack's services to the Engine API's ServiceSpecs, as `docker stack deploy` would send
 * them.
 */

import { renameSecretsInEnv } from "@skein/common/model/secret-env";
import { STACK_LABEL } from "@skein/common/model/stack";
import { omitUndefined } from "@skein/common/omit-undefined";
import type { ServiceFileReference } from "./files.ts";
import type { SpecFields } from "./findings.ts";
import { splitPortAddresses } from "./ports.ts";
import type { StackService } from "./service.ts";
import { resolveVolumeMount } from "./volumes.ts";

export const STACK_IMAGE_LABEL = "com.docker.stack.image";

/** Maps the names in the file to names in the cluster. */
export interface StackNameResolver {
  readonly stack: string;
  /** Returns the full name of the service with this key, or undefined if the stack lacks it. */
  readonly service: (key: string) => string | undefined;
  readonly network: (key: string) => string;
  readonly file: (
    kind: "configs" | "secrets",
    key: string,
  ) => { readonly id: string; readonly name: string };
}

export function toServiceSpec(service: StackService, names: StackNameResolver): SpecFields {
  const { deploy } = service;
  const { ports, labels } = splitPortAddresses(service.ports, deploy.labels);
  return omitUndefined({
    Name: `${names.stack}_${service.key}`,
    Labels: { ...deploy.labels, ...labels, ...stackLabels(service, names) },
    TaskTemplate: omitUndefined({
      ContainerSpec: containerSpec(service, names),
      Resources: deploy.resources,
      RestartPolicy: deploy.restart,
      // `docker service update` reads `Placement` without checking that it exists.
      Placement: deploy.placement ?? {},
      LogDriver: service.logDriver,
      Networks: listNetworks(service, names),
    }),
    Mode: deploy.mode,
    UpdateConfig: deploy.update,
    RollbackConfig: deploy.rollback,
    EndpointSpec: omitUndefined({
      Mode: deploy.endpointMode,
      Ports: ports.length === 0 ? undefined : ports,
    }),
  });
}

function listNetworks(service: StackService, names: StackNameResolver): readonly SpecFields[] {
  if (service.isOnHostNetwork) return [{ Target: "host" }];
  return service.networks.map(({ network, aliases }) => ({
    Target: names.network(network),
    // As in Docker, only user-defined networks have names.
    ...(!["host", "bridge"].includes(names.network(network)) && {
      Aliases: [...new Set([service.key, ...aliases])],
    }),
  }));
}

function stackLabels(
  service: StackService,
  names: StackNameResolver,
): Readonly<Record<string, string>> {
  const waits = service.dependsOn.flatMap(({ service: key, condition }) => {
    const name = names.service(key);
    return name === undefined ? [] : [`${name}=${condition}`];
  });
  return {
    [STACK_LABEL]: names.stack,
    [STACK_IMAGE_LABEL]: service.image,
    ...(waits.length === 0 ? {} : { "skein.depends_on": waits.sort().join(",") }),
  };
}

function containerSpec(service: StackService, names: StackNameResolver): SpecFields {
  // The cast is safe: `readKeyValueMap` built this value.
  const written = (service.container["Labels"] ?? {}) as Readonly<Record<string, string>>;
  // A secret's name changes with its contents, and the spec lacks its key. Its target stays.
  const targets = new Map(service.secrets.map(({ source, target }) => [source, target]));
  const labels = renameSecretsInEnv(written, (name) => targets.get(name) ?? name);
  // The cast is safe: `readMounts` built this value.
  const mounts = service.container["Mounts"] as readonly SpecFields[] | undefined;
  const own = { stack: names.stack, labels: { [STACK_LABEL]: names.stack } };
  return omitUndefined({
    ...service.container,
    Mounts: mounts?.map((mount) => resolveVolumeMount(mount, service.volumes, own)),
    Labels: { ...labels, [STACK_LABEL]: names.stack },
    Configs: references(service.configs, "Config", (key) => names.file("configs", key)),
    Secrets: references(service.secrets, "Secret", (key) => names.file("secrets", key)),
  });
}

function references(
  uses: readonly ServiceFileReference[],
  what: "Config" | "Secret",
  named: (key: string) => { readonly id: string; readonly name: string },
): readonly SpecFields[] | undefined {
  if (uses.length === 0) return undefined;
  return uses.map((use) => {
    const { id, name } = named(use.source);
    return {
      File: { Name: use.target, UID: use.uid, GID: use.gid, Mode: use.mode },
      [`${what}ID`]: id,
      [`${what}Name`]: name,
    };
  });
}

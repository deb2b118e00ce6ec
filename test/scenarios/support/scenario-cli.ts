/**
 * Runs the `skein service` lines of a story. They pass through the real flag parser and the API's
 * own functions to the store, so a refusal has the text that a user would read.
 */

import { addSpecFlags, applySpecFlags } from "@skein/cli/commands/service/flags/spec-flags";
import { applyUpdateFlags, createRenameError } from "@skein/cli/commands/service/service";
import { createServiceSpec } from "@skein/cli/commands/service/spec";
import { must } from "@skein/common/assert";
import { networkId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { serviceToEngine } from "@skein/manager/api/engine/service";
import { pinImage } from "@skein/manager/api/find-image";
import { buildServiceCreate, buildServiceUpdate } from "@skein/manager/api/services";
import type { SmallCluster } from "@skein/manager/leader/orchestrator/small-cluster.testing";
import type { Command } from "@skein/manager/store/command";
import { Command as Line } from "commander";

type Seen = readonly string[];
interface Outcome {
  readonly ok: boolean;
  readonly error?: { readonly message: string };
}

const createContext = ({ view }: SmallCluster) => ({
  defaultDirectory: "/",
  names: {
    network: (reference: string) => ok(networkId(reference)),
    bundle: ok,
    image: (reference: string) => pinImage(view, reference),
  },
});

/** `words` holds "skein", "service", a verb, and the verb's arguments. */
export function runCli(cluster: SmallCluster, words: readonly string[]): Seen {
  const [, , verb = "", ...args] = words;
  const run = must(VERBS[verb], `skein service ${verb}`);
  return run(cluster, args);
}

const VERBS: Readonly<Record<string, (cluster: SmallCluster, args: Seen) => Seen>> = {
  create: (cluster, args) => {
    const line = addSpecFlags(quiet(), "create").option("--name <name>").argument("[words...]");
    line.parse([...args], { from: "user" });
    const { name = "" } = line.opts<{ name?: string }>();
    const [image = "", ...command] = line.args;
    const spec = createServiceSpec(image, command, name);
    applySpecFlags(spec, line.opts());
    const checked = buildServiceCreate(spec, { ...createContext(cluster), newId: name });
    return checked.ok ? said(cluster, checked.value.command) : [`Error: ${checked.error.message}`];
  },
  update: (cluster, args) => {
    const line = addSpecFlags(quiet(), "update")
      .option("--image <image>")
      .option("--args <args>")
      .option("--force")
      .argument("<service>");
    line.parse([...args], { from: "user" });
    const [name = ""] = line.args;
    const service = cluster.service(name);
    return write(cluster, service, {
      body: applyUpdateFlags(inspected(cluster, service), line.opts()),
    });
  },
  /** Shows both refusals of a rename: the API's to a Docker client, then our command line's. */
  rename: (cluster, [name = "", Name = ""]) => {
    const service = cluster.service(name);
    const body = { ...applyUpdateFlags(inspected(cluster, service), {}), Name };
    return [
      ...write(cluster, service, { body }),
      `Error: ${createRenameError(name, Name).message}`,
    ];
  },
  scale: (cluster, args) =>
    args.flatMap((arg) => {
      const [name = "", replicas = ""] = arg.split("=");
      const service = cluster.service(name);
      const spec = applyUpdateFlags(inspected(cluster, service), {});
      return write(cluster, service, {
        body: { ...spec, Mode: { Replicated: { Replicas: Number(replicas) } } },
      });
    }),
  rollback: (cluster, [name = ""]) =>
    write(cluster, cluster.service(name), { body: {}, rollback: "previous" }),
  rm: (cluster, [name = ""]) =>
    said(cluster, { kind: "remove-service", serviceId: cluster.service(name).id }),
};

function inspected({ view }: SmallCluster, service: Service): unknown {
  return serviceToEngine(service, {
    listed: false,
    insertDefaults: false,
    counts: undefined,
    view,
  });
}

function write(
  cluster: SmallCluster,
  service: Service,
  { body, rollback }: { readonly body: unknown; readonly rollback?: string },
): Seen {
  const { version } = service;
  const checked = buildServiceUpdate(service, {
    ...createContext(cluster),
    body,
    version,
    rollback,
  });
  return checked.ok ? said(cluster, checked.value.command) : [`Error: ${checked.error.message}`];
}

function said(cluster: SmallCluster, command: Command): Seen {
  const outcome: Outcome = cluster.try(command);
  return outcome.ok ? [] : [`Error: ${outcome.error?.message}`];
}

function quiet(): Line {
  return new Line().exitOverride();
}

/** `skein context create`, `ls` and `rm`: the client certificates of a cluster. */
import { join } from "node:path";
import { signKeyProof } from "@skein/common/system/tls/ca-client";
import { generateNodeKey } from "@skein/common/system/tls/certificates";
import {
  type ClientContext,
  findClientContext,
  findContextsDirectory,
  isSshContext,
  readClientContexts,
  writeClientContext,
} from "../../api/contexts.ts";
import { shellQuote } from "../../output/text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parseDurationFlag } from "../shared/flag-parsers.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printTable,
  printText,
} from "../shared/target.ts";
import { addSavedContextCommands, deleteSavedContext, listSavedContexts } from "./saved-context.ts";

type CreateFlags = GlobalFlags & { readonly expires?: number; readonly readOnly?: boolean };

export function addContextCommands(program: SkeinCommand): void {
  const context = program.subcommand("context", "Manage access to remote clusters");
  addSavedContextCommands(context);
  context
    .subcommand("create <name>", "Create a client certificate for skein and docker")
    .option(
      "--expires <duration>",
      "Validity period, such as 24h (default: 90 days)",
      parseDurationFlag,
    )
    .option("--read-only", "Allow only reading, without secrets or values of variables")
    .examples("skein context create laptop", "skein context create prometheus --read-only")
    .run(create);
  context
    .subcommand("ls", "List the cluster's valid client certificates")
    .option("--local", "List the contexts saved on this machine instead")
    .examples("skein context ls", "skein context ls --local")
    .run(list);
  context
    .subcommand("rm <name>", "Revoke a client certificate, or delete a context for SSH")
    .examples("skein context rm laptop")
    .run(remove);
}

async function create(name: string, flags: CreateFlags): Promise<void> {
  const what = `create context ${name}`;
  const root = orFail(findContextsDirectory(), what);
  const saved = findClientContext(name);
  if (saved !== undefined && isSshContext(saved)) {
    throw new CommandError(`Cannot ${what}: a context for SSH has this name\nChoose another name.`);
  }
  const api = await connectApi(flags, what);
  // The private key never leaves this machine. The cluster sees only the public key.
  const key = generateNodeKey();
  const life = flags.expires === undefined ? {} : { lifeMs: flags.expires };
  const { readOnly = false } = flags;
  const proof = signKeyProof(readOnly ? "read-only-client" : "client", key);
  const body = { name, ...proof, ...life, readOnly };
  const issued = await callRoute(api, "POST /skein/v1/clients", what, { body });
  const context = { name, hosts: issued.hosts, directory: join(root, name) };
  writeClientContext(context, {
    ca: issued.caPem,
    cert: issued.certificatePem,
    key: key.privateKeyPem,
  });
  const until = new Date(issued.until).toISOString();
  if (flags.json === true) return printJson({ ...context, until });
  printText(formatUsage(context, until));
  const access = readOnly ? "read-only" : "full";
  print(`These files grant ${access} access. To revoke them, run: skein context rm ${name}`);
}

function formatUsage({ name, hosts, directory }: ClientContext, until: string): string {
  const host = `tcp://${hosts[0] ?? ""}`;
  const file = (kind: string): string => join(directory, `${kind}.pem`);
  const files = `ca=${file("ca")},cert=${file("cert")},key=${file("key")}`;
  return [
    `Context ${name} is valid until ${until.slice(0, 16).replace("T", " ")} UTC.\n`,
    `    skein --context ${name} node ls\n`,
    `    docker context create ${name} --docker ${shellQuote(`host=${host},${files}`)}`,
    `    docker --context ${name} node ls\n`,
    `    DOCKER_CERT_PATH=${shellQuote(directory)} docker --tlsverify -H ${host} node ls\n`,
    `To use it on another machine, copy ${directory} into ~/.config/skein/contexts there.`,
  ].join("\n");
}

async function list(flags: GlobalFlags & { readonly local?: boolean }): Promise<void> {
  if (flags.local === true) return listSavedContexts(flags);
  const what = "list contexts";
  const api = await connectApi(flags, what);
  const { clients } = await callRoute(api, "GET /skein/v1/clients", what);
  if (flags.json === true) return printJson(clients);
  const rows = clients.map((client) => [
    client.name,
    new Date(client.createdAt).toISOString().slice(0, 10),
    new Date(client.until).toISOString().slice(0, 10),
    client.readOnly === true ? "read-only" : "full",
  ]);
  printTable(["NAME", "CREATED", "VALID UNTIL", "ACCESS"], rows);
}

/** Revokes before it deletes the files, so that a failure never hides a valid certificate. */
async function remove(name: string, flags: GlobalFlags): Promise<void> {
  const what = `remove context ${name}`;
  const saved = findClientContext(name);
  if (saved !== undefined && isSshContext(saved)) {
    deleteSavedContext(saved);
    if (flags.json === true) return printJson({ name, revoked: false });
    return print(`Deleted context ${name}.`);
  }
  const api = await connectApi(flags, what);
  const path = `/skein/v1/clients/${encodeURIComponent(name)}`;
  const response = await api.call({ method: "DELETE", path });
  const own = readClientContexts().find((context) => context.name === name);
  if (!response.ok && response.error.status !== 404) {
    throw new CommandError(`Cannot ${what}: ${response.error.message}`);
  }
  if (!response.ok && own === undefined) {
    throw new CommandError(`Cannot ${what}: context not found\nRun: skein context ls`);
  }
  if (own !== undefined) deleteSavedContext(own);
  if (flags.json === true) return printJson({ name, revoked: response.ok });
  print(response.ok ? `Revoked context ${name}.` : `Deleted the files of context ${name}.`);
}

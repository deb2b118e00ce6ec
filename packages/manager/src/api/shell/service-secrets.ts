/** Checks that the secrets and configs of services exist, and that labels name usable secrets. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { badRequest, type Checked, invalidArgument } from "@skein/common/api/api-error";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { errorMessage } from "@skein/common/error-message";
import { configId, secretId } from "@skein/common/ids";
import { HTPASSWD_REMEDY, parseHtpasswd } from "@skein/common/model/htpasswd";
import { formatLabelFault, type LabelFault } from "@skein/common/model/labels/check";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import { splitLabelList } from "@skein/common/model/labels/values";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { getSecretAssociatedData, type Secret } from "@skein/common/model/secret";
import { buildSecretEnv, readSecretVariables } from "@skein/common/model/secret-env";
import type { ServiceSpec } from "@skein/common/model/service";
import { fail, ok, type Result } from "@skein/common/result";
import { listActiveServices } from "../../leader/orchestrator/slot-state.ts";
import type { Command } from "../../store/command.ts";
import { listWrittenSpecs } from "../../store/command-version.ts";
import type { ApiBackend } from "./backend.ts";

type Backend = Pick<ApiBackend, "view" | "trust">;

const CONTENTS = {
  passwords: {
    expected: "an htpasswd file",
    parse: parseHtpasswd,
    source: "htpasswd -nB USER",
    remedy: HTPASSWD_REMEDY,
    refuse: badRequest,
    kind: "authentication-unavailable",
    effect: "requests that need a password are refused",
  },
  certificate: {
    expected: "a certificate and its key",
    parse: checkCertificate,
    source: "cat CERTIFICATE KEY",
    remedy: "Put the certificate, its chain and its unencrypted key into one PEM file.",
    refuse: invalidArgument,
    kind: "certificate-unusable",
    effect: "its TLS connections can fail",
  },
} as const;

/** A secret that a label names. */
interface Use {
  readonly label: string;
  readonly name: string;
  readonly contents: (typeof CONTENTS)[keyof typeof CONTENTS];
}

/** Rows are immutable, so each is decrypted and parsed once for each label. */
const checked = new WeakMap<object, Map<string, LabelFault | undefined>>();

/**
 * Checks every service that the command writes, alone or in a stack. Returns warnings: a secret
 * that a service names already must not block its other changes.
 */
export function validateServiceSecrets(
  backend: Backend,
  what: string,
  command: Command,
): Checked<readonly string[]> {
  const { view } = backend;
  const steps = command.kind === "write-stack" ? command.steps : [];
  const created = steps.flatMap((step) =>
    step.kind === "create-secret" ? { id: step.secretId, spec: step.spec } : [],
  );
  const warnings: string[] = [];
  for (const spec of listWrittenSpecs(command)) {
    // A stack's planner has looked up or created its files.
    const { files = [] } = steps.length === 0 ? spec.task.process : {};
    for (const { kind, id, name } of files) {
      const row =
        kind === "secret" ? view.secrets.get(secretId(id)) : view.configs.get(configId(id));
      if (row === undefined) return invalidArgument(`${kind} not found: ${name}`);
    }
    const unfit = checkSecretEnv(spec, (id) => openSecret(backend, id, created));
    if (unfit !== undefined) return badRequest(`${what}: ${unfit}`);
    const stored = listUses(view.serviceByName(spec.name)?.spec);
    for (const use of listUses(spec)) {
      const secret = created.find((row) => row.spec.name === use.name);
      const fault = findFault(backend, use, secret);
      if (fault === undefined) continue;
      if (secret || !stored.some(({ label, name }) => label === use.label && name === use.name)) {
        return use.contents.refuse(`${what}: ${fault.problem}\n${fault.remedy}`);
      }
      warnings.push(`warning: service ${spec.name}: ${formatLabelFault(fault)}`);
    }
  }
  return ok(warnings);
}

/** Refuses a new value that a service's ports or variables could not use. */
export function validateSecretValue(
  backend: Backend,
  name: string,
  data: Uint8Array,
): Checked<undefined> {
  const { view } = backend;
  const specs = listActiveServices(view).flatMap(({ spec, held }) =>
    held?.spec ? [spec, held.spec] : [spec],
  );
  const changed = view.secretByName(name)?.id;
  for (const spec of specs) {
    if (!spec.task.process.files?.some(({ id }) => id === changed)) continue;
    const unfit = checkSecretEnv(spec, (id) => (id === changed ? data : openSecret(backend, id)));
    if (unfit !== undefined) return badRequest(`Cannot update secret ${name}: ${unfit}`);
  }
  for (const use of specs.flatMap(listUses)) {
    const fault = use.name === name && findValueFault(use, data);
    if (fault) return badRequest(`Cannot update secret ${name}: ${fault.problem}\n${fault.remedy}`);
  }
  return ok(undefined);
}

/** An automatic rollback can return to such a secret, and earlier releases checked less. */
export function findSecretProblems(backend: Backend): readonly ClusterProblem[] {
  return listActiveServices(backend.view).flatMap(({ spec }) =>
    listUses(spec).flatMap((use) => {
      const fault = findFault(backend, use);
      if (fault === undefined) return [];
      return {
        ...classifyProblem(use.contents.kind, spec.name),
        object: `service ${spec.name}`,
        problem: `${use.contents.effect}: ${fault.problem}`,
        remedy: fault.remedy,
      };
    }),
  );
}

/** Says why the service's variables cannot hold their secrets. Its nodes check them again. */
function checkSecretEnv(
  { name, task }: ServiceSpec,
  open: (id: string) => Uint8Array | undefined,
): string | undefined {
  const variables = readSecretVariables(task.process);
  const env = variables.ok
    ? buildSecretEnv(variables.value, ({ id }) => open(id) ?? new Uint8Array())
    : variables;
  return env.ok ? undefined : `service ${name}: ${env.error}`;
}

function openSecret(
  { view, trust }: Backend,
  id: string,
  created: readonly Pick<Secret, "id" | "spec">[] = [],
): Uint8Array | undefined {
  const secret = created.find((row) => row.id === id) ?? view.secrets.get(secretId(id));
  const data =
    secret && trust?.keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
  return data?.ok ? data.value : undefined;
}

function listUses(spec: ServiceSpec | undefined): readonly Use[] {
  return Object.entries(spec?.labels ?? {}).flatMap(([label, text]) => {
    const kind = LABEL_ROWS.get(label)?.secrets;
    return kind
      ? splitLabelList(text).map((name) => ({ label, name, contents: CONTENTS[kind] }))
      : [];
  });
}

function findFault(
  { view, trust }: Backend,
  use: Use,
  created?: Pick<Secret, "id" | "spec">,
): LabelFault | undefined {
  const { label, name, contents } = use;
  const secret = created ?? view.secretByName(name);
  if (secret === undefined) {
    const remedy =
      label === "skein.tls" && name === "auto"
        ? "For automatic certificates, use --domain or skein.domain."
        : `Run: ${contents.source} | skein secret create ${name} -`;
    return { problem: `secret not found: ${name} (label ${label})`, remedy };
  }
  const faults = checked.get(secret) ?? new Map();
  if (!faults.has(label)) {
    const data = trust?.keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
    if (data?.ok) checked.set(secret, faults.set(label, findValueFault(use, data.value)));
  }
  return faults.get(label);
}

function findValueFault({ label, name, contents }: Use, data: Uint8Array): LabelFault | undefined {
  const parsed = contents.parse(data);
  if (parsed.ok) return undefined;
  const problem = `label ${label} needs ${contents.expected} in ${name}, but ${parsed.error}`;
  return { problem, remedy: contents.remedy };
}

/** Loads the file as a node does. OpenSSL's reasons never quote it. */
function checkCertificate(data: Uint8Array): Result<unknown, string> {
  const pem = Buffer.from(data);
  if (!pem.includes("CERTIFICATE-----")) return fail("it has no certificate in PEM format");
  if (!pem.includes("PRIVATE KEY-----")) return fail("it has no private key");
  if (/BEGIN ENCRYPTED|4,ENCRYPTED/.test(String(pem))) return fail("its key is encrypted");
  try {
    // A context would accept a key of another type, and fail in each handshake.
    if (!new X509Certificate(pem).checkPrivateKey(createPrivateKey(pem))) {
      return fail("its key does not belong to its first certificate");
    }
    return ok(createSecureContext({ cert: pem, key: pem }));
  } catch (error) {
    return fail(`it cannot be loaded: ${errorMessage(error)}`);
  }
}

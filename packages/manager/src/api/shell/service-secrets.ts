/** Checks that the secrets and configs of services exist, and that labels name usable ones. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { badRequest, type Checked, invalidArgument } from "@skein/common/api/api-error";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { errorMessage } from "@skein/common/error-message";
import { configId, secretId } from "@skein/common/ids";
import type { Config } from "@skein/common/model/config";
import { checkErrorPage } from "@skein/common/model/error-page";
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
    noun: "secret",
    expected: "an htpasswd file",
    parse: parseHtpasswd,
    source: "htpasswd -nB USER",
    remedy: HTPASSWD_REMEDY,
    refuse: badRequest,
    kind: "authentication-unavailable",
    effect: "requests that need a password are refused",
  },
  certificate: {
    noun: "secret",
    expected: "a certificate and its key",
    parse: checkCertificate,
    source: "cat CERTIFICATE KEY",
    remedy: "Put the certificate, its chain and its unencrypted key into one PEM file.",
    refuse: invalidArgument,
    kind: "certificate-unusable",
    effect: "its TLS connections can fail",
  },
  errorPage: {
    noun: "config",
    expected: "a small HTML page",
    parse: checkErrorPage,
    source: "cat PAGE.html",
    remedy: "Make the page smaller, or load its images and fonts from another host.",
    refuse: badRequest,
    kind: "label-ignored",
    effect: "browsers get the default error page",
  },
} as const;

type NamedFile = Pick<Secret, "id" | "spec"> | Pick<Config, "id" | "spec">;

/** A secret or config that a label names. */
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
  const created = {
    secret: steps.flatMap((step) =>
      step.kind === "create-secret" ? { id: step.secretId, spec: step.spec } : [],
    ),
    config: steps.flatMap((step) =>
      step.kind === "create-config" ? { id: step.configId, spec: step.spec } : [],
    ),
  };
  const warnings: string[] = [];
  for (const spec of listWrittenSpecs(command)) {
    // A stack's planner has looked up or created its files.
    const { files = [] } = steps.length === 0 ? spec.task.process : {};
    for (const { kind, id, name } of files) {
      const row =
        kind === "secret" ? view.secrets.get(secretId(id)) : view.configs.get(configId(id));
      if (row === undefined) return invalidArgument(`${kind} not found: ${name}`);
    }
    const unfit = checkSecretEnv(spec, (id) => openSecret(backend, id, created.secret));
    if (unfit !== undefined) return badRequest(`${what}: ${unfit}`);
    const stored = listUses(view.serviceByName(spec.name)?.spec);
    for (const use of listUses(spec)) {
      const file = created[use.contents.noun].find((row) => row.spec.name === use.name);
      const fault = findFault(backend, use, file);
      if (fault === undefined) continue;
      if (file || !stored.some(({ label, name }) => label === use.label && name === use.name)) {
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
  const specs = listSpecs(backend);
  const changed = view.secretByName(name)?.id;
  for (const spec of specs) {
    if (!spec.task.process.files?.some(({ id }) => id === changed)) continue;
    const unfit = checkSecretEnv(spec, (id) => (id === changed ? data : openSecret(backend, id)));
    if (unfit !== undefined) return badRequest(`Cannot update secret ${name}: ${unfit}`);
  }
  return validateLabelValue(specs, "secret", name, data);
}

/** Refuses new contents that a service's ports could not use. */
export function validateConfigValue(
  backend: Backend,
  { name, data }: Config["spec"],
): Checked<undefined> {
  return validateLabelValue(listSpecs(backend), "config", name, data);
}

function listSpecs({ view }: Backend): readonly ServiceSpec[] {
  return listActiveServices(view).flatMap(({ spec, held }) =>
    held?.spec ? [spec, held.spec] : [spec],
  );
}

function validateLabelValue(
  specs: readonly ServiceSpec[],
  noun: Use["contents"]["noun"],
  name: string,
  data: Uint8Array,
): Checked<undefined> {
  const what = `Cannot update ${noun} ${name}`;
  for (const use of specs.flatMap(listUses)) {
    if (use.name !== name || use.contents.noun !== noun) continue;
    const fault = findValueFault(use, data);
    if (fault) return badRequest(`${what}: ${fault.problem}\n${fault.remedy}`);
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
    const row = LABEL_ROWS.get(label);
    const kind = row?.secrets ?? row?.configs;
    return kind
      ? splitLabelList(text).map((name) => ({ label, name, contents: CONTENTS[kind] }))
      : [];
  });
}

function findFault(
  { view, trust }: Backend,
  use: Use,
  created?: NamedFile,
): LabelFault | undefined {
  const { label, name, contents } = use;
  const { noun, source } = contents;
  const file = created ?? (noun === "secret" ? view.secretByName(name) : view.configByName(name));
  if (file === undefined) {
    const remedy =
      label === "skein.tls" && name === "auto"
        ? "For automatic certificates, use --domain or skein.domain."
        : `Run: ${source} | skein ${noun} create ${name} -`;
    return { problem: `${noun} not found: ${name} (label ${label})`, remedy };
  }
  const { data, templating } = file.spec;
  if (data instanceof Uint8Array) {
    if (templating === undefined) return findValueFault(use, data);
    const problem = `label ${label} cannot fill in the template ${name}`;
    return { problem, remedy: "Use a config without a template driver." };
  }
  const faults = checked.get(file) ?? new Map();
  if (!faults.has(label)) {
    const value = trust?.keyring.unseal(getSecretAssociatedData(secretId(file.id)), data);
    if (value?.ok) checked.set(file, faults.set(label, findValueFault(use, value.value)));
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

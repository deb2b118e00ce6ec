/** Checks that the secrets of `skein.http.basic-auth` exist and hold htpasswd files. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { HTPASSWD_REMEDY, parseHtpasswd } from "@skein/common/model/htpasswd";
import { BASIC_AUTH_LABEL } from "@skein/common/model/http-labels";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { getSecretAssociatedData, type Secret } from "@skein/common/model/secret";
import { ok } from "@skein/common/result";
import type { Command } from "../../store/command.ts";
import { listWrittenSpecs } from "../../store/command-version.ts";
import type { ApiBackend } from "./backend.ts";

type Backend = Pick<ApiBackend, "view" | "trust">;

interface Fault {
  readonly problem: string;
  readonly remedy: string;
}

/** The secret may be one that the command creates. */
export function validateBasicAuthSecrets(
  backend: Backend,
  what: string,
  command: Command,
): Checked<undefined> {
  const created = (command.kind === "write-stack" ? command.steps : []).flatMap((step) =>
    step.kind === "create-secret" ? [{ id: step.secretId, spec: step.spec }] : [],
  );
  for (const { labels } of listWrittenSpecs(command)) {
    const name = labels[BASIC_AUTH_LABEL];
    if (name === undefined) continue;
    const secret = created.find(({ spec }) => spec.name === name);
    const fault = findFault(backend, name, secret ?? backend.view.secretByName(name));
    if (fault !== undefined) return badRequest(`${what}: ${fault.problem}\n${fault.remedy}`);
  }
  return ok(undefined);
}

/** Refuses a new value that would lock everybody out of a service. */
export function validateBasicAuthValue(
  { view }: Backend,
  name: string,
  data: Uint8Array,
): Checked<undefined> {
  const isUsed = view.services
    .list()
    .filter(({ removed }) => removed !== true)
    .some(({ spec, held }) =>
      [spec, held?.spec].some((it) => it?.labels[BASIC_AUTH_LABEL] === name),
    );
  const fault = isUsed ? findValueFault(name, data) : undefined;
  if (fault === undefined) return ok(undefined);
  return badRequest(`Cannot update secret ${name}: ${fault.problem}\n${fault.remedy}`);
}

/** An automatic rollback can return to a secret that was removed or changed meanwhile. */
export function findBasicAuthProblems(backend: Backend): readonly ClusterProblem[] {
  return backend.view.services.list().flatMap(({ spec, removed }) => {
    const name = removed === true ? undefined : spec.labels[BASIC_AUTH_LABEL];
    const fault = name && findFault(backend, name, backend.view.secretByName(name));
    if (!fault) return [];
    return {
      ...classifyProblem("authentication-unavailable", spec.name),
      object: `service ${spec.name}`,
      problem: `all its requests are refused: ${fault.problem}`,
      remedy: fault.remedy,
    };
  });
}

function findFault(
  { trust }: Backend,
  name: string,
  secret: Pick<Secret, "id" | "spec"> | undefined,
): Fault | undefined {
  if (secret === undefined) {
    return {
      problem: `secret not found: ${name} (label ${BASIC_AUTH_LABEL})`,
      remedy: `Run: htpasswd -nB USER | skein secret create ${name} -`,
    };
  }
  const data = trust?.keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
  return data?.ok === true ? findValueFault(name, data.value) : undefined;
}

function findValueFault(name: string, data: Uint8Array): Fault | undefined {
  const users = parseHtpasswd(data);
  if (users.ok) return undefined;
  const problem = `label ${BASIC_AUTH_LABEL} needs an htpasswd file in ${name}, but ${users.error}`;
  return { problem, remedy: HTPASSWD_REMEDY };
}

/** /secrets: values are encrypted here, before they are proposed, and are never returned. */

import { timingSafeEqual } from "node:crypto";
import { parseObjectVersion } from "@skein/common/api/query";
import { secretId } from "@skein/common/ids";
import { getSecretAssociatedData, type Secret } from "@skein/common/model/secret";
import { fail, ok, type Result } from "@skein/common/result";
import { empty, json, jsonList, orThrow, typedJson } from "@skein/common/system/http/reply";
import type { Keyring } from "../../../trust/keyring.ts";
import { filterByNameAndLabel, CONFIG_FILTERS as SECRET_FILTERS } from "../../configs.ts";
import { readSecretSpec, secretToEngine, validateNewSecret } from "../../engine/secret.ts";
import { resolveSecret } from "../../resolve.ts";
import type { SecretCipher } from "../../stack/types.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, idempotentWrite, linearizable, proposeWrite } from "../handler.ts";
import { getParameter, jsonBody, readFilters } from "../request.ts";
import { validateSecretValue } from "../service-secrets.ts";

const secretList = linearizable((backend, request) => {
  const filters = orThrow(readFilters(request, SECRET_FILTERS));
  return jsonList(filterByNameAndLabel(backend.view.secrets.list(), filters), secretToEngine);
});

const secretInspect = linearizable((backend, request) => {
  const secret = orThrow(resolveSecret(backend.view, request.subject));
  return json(secretToEngine(secret));
});

const secretCreate: ApiHandler = async (backend, request) => {
  const body = orThrow(jsonBody(request));
  const read = orThrow(readSecretSpec(body));
  const spec = orThrow(validateNewSecret(read));
  const id = secretId(backend.newId());
  const data = createSecretCipher(getKeyring(backend)).seal(id, spec.data ?? Buffer.alloc(0));
  if (!data.ok) return { kind: "error", error: encryptionError(data.error) };
  const { name, labels, templating } = spec;
  const stored = { name, labels, data: data.value, ...(templating && { templating }) };
  const written = await proposeWrite(backend, request, {
    command: { kind: "create-secret", secretId: id, spec: stored },
    operation: `creation of secret ${name}`,
  });
  return written.ok
    ? typedJson<"POST /secrets/create">({ ID: written.value.id ?? id }, 201)
    : written.error;
};

const secretUpdate = idempotentWrite(
  () => empty(),
  async (backend, request) => {
    const body = orThrow(jsonBody(request));
    const version = orThrow(parseObjectVersion("secret", getParameter(request, "version")));
    const secret = orThrow(resolveSecret(backend.view, request.subject));
    const read = orThrow(readSecretSpec(body));
    const { name, labels, templating } = secret.spec;
    const next = orThrow(
      validateNewSecret({
        name: read.name === "" ? name : read.name,
        labels: read.labels ?? labels,
        data: read.data ?? Buffer.from("kept"),
      }),
    );
    if (read.data !== undefined) orThrow(validateSecretValue(backend, name, read.data));
    const data = nextData(createSecretCipher(getKeyring(backend)), secret, read.data);
    if (!data.ok) return { kind: "error", error: encryptionError(data.error) };
    const { id } = secret;
    const values = { data: data.value.sealed, ...(templating && { templating }) };
    const written = await proposeWrite(backend, request, {
      command: {
        kind: "update-secret",
        secretId: id,
        version,
        spec: { name: next.name, labels: next.labels, ...values },
        isOther: data.value.isOther,
      },
      operation: `update of secret ${name}`,
    });
    return written.ok ? empty() : written.error;
  },
);

/** An unchanged value is not an update: `docker stack deploy` resends it at every deployment. */
function nextData(cipher: SecretCipher, secret: Secret, data: Buffer | undefined) {
  const old = secret.spec.data;
  if (data === undefined) return ok({ sealed: old, isOther: false });
  const same = cipher.hasValue(secret, data);
  if (same.ok && same.value) return ok({ sealed: old, isOther: false });
  const sealed = cipher.seal(secret.id, data);
  return sealed.ok ? ok({ sealed: sealed.value, isOther: true }) : sealed;
}

const secretRemove = idempotentWrite(
  () => empty(204),
  async (backend, request) => {
    const secret = orThrow(resolveSecret(backend.view, request.subject));
    const written = await proposeWrite(backend, request, {
      command: { kind: "remove-secret", secretId: secret.id },
      operation: `removal of secret ${secret.spec.name}`,
    });
    return written.ok ? empty(204) : written.error;
  },
);

function encryptionError(reason: string) {
  return { status: 503, code: "no-store-key", message: `Cannot store a secret: ${reason}` };
}

export const SECRET_HANDLERS = {
  "secret-list": secretList,
  "secret-create": secretCreate,
  "secret-inspect": secretInspect,
  "secret-update": secretUpdate,
  "secret-remove": secretRemove,
} as const;

/** Returns the keyring, or the reason why this manager cannot store secrets. */
export function getKeyring({ trust }: ApiBackend): Result<Keyring, string> {
  if (trust !== undefined) return ok(trust.keyring);
  return fail("this manager has no store key to encrypt it with");
}

export function createSecretCipher(keyring: Result<Keyring, string>): SecretCipher {
  return {
    seal: (id, value) =>
      keyring.ok ? keyring.value.seal(getSecretAssociatedData(id), value) : keyring,
    hasValue: ({ id, spec }, value) => {
      if (!keyring.ok) return keyring;
      const opened = keyring.value.unseal(getSecretAssociatedData(id), spec.data);
      if (!opened.ok) return opened;
      return ok(opened.value.length === value.length && timingSafeEqual(opened.value, value));
    },
  };
}

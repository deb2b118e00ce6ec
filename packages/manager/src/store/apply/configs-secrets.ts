/** Commands that create, update and remove configs and secrets. */

import type { Service } from "@skein/common/model/service";
import { isTrialOpen } from "@skein/common/model/trial";
import { isDeepEqual } from "../compare.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import {
  configImmutable,
  objectInUse,
  objectNameTaken,
  objectNotFound,
  secretImmutable,
  storeKeyReplaced,
  versionConflict,
} from "../errors.ts";
import { readStoredIngressOptions } from "../ingress-labels.ts";
import { trafficAfterUpdate } from "../traffic.ts";

export const applyCreateConfig: CommandHandler<"create-config"> = (draft, command) => {
  const { configId, spec } = command;
  if (draft.view.configByName(spec.name) !== undefined) return objectNameTaken("config", spec.name);
  if (draft.view.configs.get(configId) !== undefined) return objectNameTaken("config", configId);
  draft.configs.put({ id: configId, ...draft.newRowMeta(), spec });
  return draft.accept(configId);
};

/**
 * Changes a config's labels or data. New data updates the services that use the config. Every write
 * to a config changes its spec, so the version must match exactly. Commands from releases with
 * immutable data lack `isOther`, and are still rejected if they change the data.
 */
export const applyUpdateConfig: CommandHandler<"update-config"> = (draft, command) => {
  const { spec, isOther = false } = command;
  const config = draft.view.configs.get(command.configId);
  if (config === undefined) return objectNotFound("config", command.configId);
  if (command.version !== config.version) return versionConflict();
  const isOtherData = !isDeepEqual(spec.data, config.spec.data);
  if (spec.name !== config.spec.name || (isOtherData && !isOther)) return configImmutable();
  draft.configs.put({ ...config, spec });
  if (isOtherData) markFileUsersOutdated(draft, config.id);
  return draft.accept(config.id);
};

/** Removes a config, unless a service uses it. */
export const applyRemoveConfig: CommandHandler<"remove-config"> = (draft, command) => {
  const { configId } = command;
  const config = draft.view.configs.get(configId);
  if (config === undefined) return objectNotFound("config", configId);
  const users = draft.view.services
    .list()
    .filter((row) => row.removed !== true)
    .filter((row) => usesSecretOrConfig(row, configId) || usesAsPage(draft, row, config.spec.name));
  if (users.length > 0) return objectInUse("config", config.spec.name, users);
  draft.configs.remove(configId);
  return draft.accept(configId);
};

/** Creates a secret. Its value arrives already sealed. */
export const applyCreateSecret: CommandHandler<"create-secret"> = (draft, command) => {
  const { view } = draft;
  const { secretId, spec } = command;
  if (view.secretByName(spec.name) !== undefined) return objectNameTaken("secret", spec.name);
  if (view.secrets.get(secretId) !== undefined) return objectNameTaken("secret", secretId);
  // The store key was replaced after this value was sealed. The old key may no longer exist.
  if (view.cluster?.trust?.formerStoreKeys?.includes(spec.data.key)) return storeKeyReplaced();
  draft.secrets.put({ id: secretId, ...draft.newRowMeta(), spec });
  return draft.accept(secretId);
};

/** Changes a secret's labels or value. A new value updates the services that use the secret. */
export const applyUpdateSecret: CommandHandler<"update-secret"> = (draft, command) => {
  const secret = draft.view.secrets.get(command.secretId);
  if (secret === undefined) return objectNotFound("secret", command.secretId);
  if (command.version !== secret.version) return versionConflict();
  if (command.spec.name !== secret.spec.name) return secretImmutable();
  draft.secrets.put({ ...secret, spec: command.spec });
  if (command.isOther) markFileUsersOutdated(draft, secret.id);
  return draft.accept(secret.id);
};

/** Removes a secret, unless a service uses it. */
export const applyRemoveSecret: CommandHandler<"remove-secret"> = (draft, command) => {
  const secret = draft.view.secrets.get(command.secretId);
  if (secret === undefined) return objectNotFound("secret", command.secretId);
  const users = draft.view.services
    .list()
    .filter((service) => service.removed !== true)
    .filter((service) =>
      [service, { spec: service.held?.spec ?? service.spec }].some(
        (user) => usesSecretOrConfig(user, secret.id) || usesOnPorts(draft, user, secret.spec.name),
      ),
    );
  if (users.length > 0) return objectInUse("secret", secret.spec.name, users);
  draft.secrets.remove(secret.id);
  return draft.accept(secret.id);
};

/** True if the service's ports use the secret, as a TLS certificate or for authentication. */
function usesOnPorts({ view }: StoreDraft, { spec }: Pick<Service, "spec">, name: string): boolean {
  const options = readStoredIngressOptions(view, spec.labels);
  return options?.certificates?.includes(name) === true || options?.http?.basicAuth === name;
}

/** True if the config is the service's error page, or that of its held change. */
function usesAsPage({ view }: StoreDraft, { spec, held }: Service, name: string): boolean {
  return [spec, held?.spec ?? spec].some(
    ({ labels }) => readStoredIngressOptions(view, labels)?.errorPage === name,
  );
}

/**
 * A running task never sees a secret or config change. A new value therefore marks the tasks of
 * every service that uses it as outdated. The update supervisor then replaces them according to the
 * service's update settings.
 */
function markFileUsersOutdated(draft: StoreDraft, id: string): void {
  for (const service of draft.view.services.list()) {
    if (service.removed !== true && usesSecretOrConfig(service, id)) markOutdated(draft, service);
  }
}

function usesSecretOrConfig(service: Pick<Service, "spec">, id: string): boolean {
  return service.spec.task.process.files?.some((file) => file.id === id) ?? false;
}

function markOutdated(draft: StoreDraft, service: Service): void {
  const { index, time } = draft.ctx;
  const { updateStatus: _cleared, traffic: _held, trial, ...rest } = service;
  const restarted = isTrialOpen(trial) && { trial: { since: time, durationMs: trial.durationMs } };
  const next = { ...rest, ...restarted, specIndex: index, taskIndex: index };
  draft.services.put({ ...next, ...trafficAfterUpdate(service, next) });
}

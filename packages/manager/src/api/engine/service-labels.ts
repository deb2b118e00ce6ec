/**
 * Service settings that Docker has no flag for. They are labels, so that an unmodified Docker
 * client can set them. Schedules are in service-mode.ts.
 */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import { BIND_PLACEMENT_LABEL, parseBindLabel } from "@skein/common/model/bind-label";
import {
  INGRESS_DURATION_FORM,
  readStoredDuration,
  toStoredDuration,
} from "@skein/common/model/duration-label";
import { HALF_CLOSE_TIMEOUT_LABEL, parseIngressOptions } from "@skein/common/model/ingress-options";
import { PORT_ADDRESS_LABEL } from "@skein/common/model/port-address";
import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { UPDATE_STANDBY_MS_MAX } from "../../limits.ts";
import { DRAIN_TIMEOUT_LABEL } from "../../store/drain-timeout.ts";
import {
  NODE_WAIT_LABEL,
  VOLUME_PLACEMENT_LABEL,
  VOLUME_SHARING_LABEL,
} from "../../volumes/policy.ts";
import { SET_LABELS } from "../../volumes/snapshot-rules.ts";
import { parseEnumValue, UPDATE_ORDERS, type UpdateOrder } from "./service-policies.ts";
import type { EngineServiceSpec } from "./service-shape.ts";

const DEADLINE_LABEL = "skein.update.deadline";
const ORDER_LABEL = "skein.update.order";
const STANDBY_LABEL = "skein.update.standby";
const STRATEGY_LABEL = "skein.placement.strategy";

type Labels = Readonly<Record<string, string>>;

const KNOWN = [
  ...[
    ORDER_LABEL,
    STANDBY_LABEL,
    DEADLINE_LABEL,
    STRATEGY_LABEL,
    PORT_ADDRESS_LABEL,
    VOLUME_PLACEMENT_LABEL,
    VOLUME_SHARING_LABEL,
    NODE_WAIT_LABEL,
    BIND_PLACEMENT_LABEL,
  ],
  ...SET_LABELS,
  ...["skein.schedule", "skein.schedule.missed", "skein.schedule.overlap"],
];

const LABEL_VALUES: Readonly<Record<string, readonly string[]>> = {
  [STRATEGY_LABEL]: ["spread", "binpack"],
  [VOLUME_PLACEMENT_LABEL]: ["stay", "failover"],
  [VOLUME_SHARING_LABEL]: ["exclusive", "shared"],
};

const DURATION_LABELS = [
  DEADLINE_LABEL,
  STANDBY_LABEL,
  NODE_WAIT_LABEL,
  HALF_CLOSE_TIMEOUT_LABEL,
  DRAIN_TIMEOUT_LABEL,
];
const INGRESS_DURATION_LABELS = ["skein.lb.slow-start", "skein.http.answer-within"];

/** The labels with durations and paths in the stored form. Inspect shows what the client sent. */
export function toStoredLabels(sent: Labels = {}): Labels {
  const convert = (name: string, text: string): string => {
    if (DURATION_LABELS.includes(name)) return toStoredDuration(text);
    if (name === "skein.http.path") return text.replaceAll("\\,", ",");
    const isIngress = INGRESS_DURATION_LABELS.includes(name);
    return isIngress ? toStoredDuration(text, INGRESS_DURATION_FORM) : text;
  };
  return Object.fromEntries(
    Object.entries(sent).map(([name, text]) => [name, convert(name, text)]),
  );
}

export function validateServiceLabels(sent: Labels, what: string): Checked<never> | undefined {
  const labels = toStoredLabels(sent);
  const unknown = Object.keys(labels).find(
    (name) => /^skein\.(update|placement|schedule|snapshot)\b/.test(name) && !KNOWN.includes(name),
  );
  if (unknown !== undefined) {
    return badRequest(`${what}: unknown label ${unknown}: must be one of ${KNOWN.join(", ")}`);
  }
  for (const [name, values] of Object.entries(LABEL_VALUES)) {
    const value = labels[name];
    if (value === undefined || values.includes(value)) continue;
    return badRequest(`${what}: label ${name} must be ${values.join(" or ")}, not ${value}`);
  }
  const binds = parseBindLabel(labels[BIND_PLACEMENT_LABEL] ?? "");
  if (!binds.ok) return badRequest(`${what}: label ${BIND_PLACEMENT_LABEL} ${binds.error}`);
  const order = labels[ORDER_LABEL];
  if (order !== undefined && parseEnumValue(UPDATE_ORDERS, order) === undefined) {
    const orders = UPDATE_ORDERS.join(", ");
    return badRequest(`${what}: label ${ORDER_LABEL} must be one of ${orders}, not ${order}`);
  }
  for (const name of DURATION_LABELS) {
    const text = labels[name];
    if (text === undefined || readStoredDuration(text) !== undefined) continue;
    return badRequest(`${what}: label ${name} must be a duration such as 30s, not ${text}`);
  }
  const standbyMs = readStoredDuration(labels[STANDBY_LABEL]) ?? 0;
  if (standbyMs <= UPDATE_STANDBY_MS_MAX) return undefined;
  return badRequest(`${what}: label ${STANDBY_LABEL} must not be longer than 24h`);
}

/** Reads the label `skein.update.order`. Docker's `--update-order` does not accept blue-green. */
export function readUpdateOrder(labels: Labels): UpdateOrder | undefined {
  return parseEnumValue(UPDATE_ORDERS, labels[ORDER_LABEL]);
}

export function readUpdateStandbyLabel(labels: Labels): Pick<ServiceSpec, "standbyMs"> {
  const standbyMs = readStoredDuration(labels[STANDBY_LABEL]);
  return standbyMs === undefined ? {} : { standbyMs };
}

export function readPlacementStrategyLabel(labels: Labels): Pick<TaskSpec, "strategy"> {
  return labels[STRATEGY_LABEL] === "binpack" ? { strategy: "binpack" } : {};
}

export function readUpdateDeadlineLabel(labels: Labels): Pick<ServiceSpec, "updateDeadlineMs"> {
  const updateDeadlineMs = readStoredDuration(labels[DEADLINE_LABEL]);
  return updateDeadlineMs === undefined ? {} : { updateDeadlineMs };
}

/** Validates the labels that configure how a service's published ports are served. */
export function validateIngressLabels(
  { Labels: labels = {}, EndpointSpec: endpoint }: EngineServiceSpec,
  what: string,
): Checked<never> | undefined {
  const options = parseIngressOptions(toStoredLabels(labels));
  if (!options.ok) return badRequest(`${what}: ${options.error}`);
  const inHostMode = endpoint?.Ports?.some((port) => port.PublishMode === "host") === true;
  if (options.value.certificates === undefined || !inHostMode) return undefined;
  // Host-mode ports would silently be served without TLS.
  return badRequest(`${what}: label skein.tls needs ports in ingress mode, not in host mode`);
}

/**
 * Runs a manager's alert machines, two for each webhook. One reports the cluster's problems while
 * this manager leads, and keeps its state in the store. The other reports a lost majority, and
 * keeps its state in a file. A message is sent first and recorded after, so none is lost.
 */

import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "@skein/common/io/clock";
import { tryParseJson } from "@skein/common/json";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import { decodeWith } from "@skein/common/schema";
import { saveFile } from "@skein/common/system/fs/background-writes";
import { untilTickMs } from "@skein/common/time";
import * as v from "valibot";
import { FORWARD_TIMEOUT_MS } from "../../../limits.ts";
import { watchReads } from "../../../store/read-tracker.ts";
import { isRehearsal } from "../../../store/rehearsal.ts";
import { AlertMachine } from "../../alerts/alert-machine.ts";
import { formatWebhookPayload } from "../../alerts/format.ts";
import { observeCluster, observeMajority } from "../../alerts/observe.ts";
import {
  type AlertMessage,
  type AlertState,
  alertStateSchema,
  type DeliveryResult,
  EMPTY_ALERT_STATE,
  type Observation,
} from "../../alerts/protocol.ts";
import { formatWebhookLabels, listWebhooks, type Webhook } from "../../alerts/webhooks.ts";
import type { ApiBackend } from "../backend.ts";
import { readClusterStatus } from "../read-status.ts";
import { postWebhook } from "./post.ts";

/** How often problems are checked while the cluster has a webhook. */
const ALERT_POLL_MS = 1000;
/** Time for a receiver to respond. */
const WEBHOOK_TIMEOUT_MS = 10_000;
/** The same for a test message. A follower that forwards the request waits only a little longer. */
const WEBHOOK_TEST_TIMEOUT_MS = FORWARD_TIMEOUT_MS - 1000;

export interface AlertNotifierOptions {
  readonly backend: ApiBackend;
  readonly clock: Clock;
  /** The file for this manager's alerts about a lost majority. */
  readonly path: string;
}

/** By the id of the webhook's secret. */
type Machines = Map<string, AlertMachine>;
type SavedStates = Readonly<Record<string, AlertState>>;

export class AlertNotifier {
  readonly #backend: ApiBackend;
  readonly #clock: Clock;
  readonly #path: string;
  readonly #cluster: Machines = new Map();
  readonly #majority: Machines = new Map();
  /** The term in which the machines of `#cluster` were created. */
  #term = 0;
  /** A client repeats a slow request at other managers. They share one test message. */
  readonly #tests = new Map<string, Promise<string | undefined>>();
  #saved: SavedStates;
  #isRecording = false;
  #isScheduled = false;

  constructor({ backend, clock, path }: AlertNotifierOptions) {
    this.#backend = backend;
    this.#clock = clock;
    this.#path = path;
    this.#saved = readSavedStates(path);
    watchReads(backend, (view) => {
      if (listWebhooks(view).length > 0) this.#schedule();
    });
  }

  /** Resolves to undefined if the receiver accepted a test message, or else to the reason. */
  test(webhook: Webhook): Promise<string | undefined> {
    const { id } = webhook.secret;
    const result = this.#tests.get(id) ?? this.#test(webhook).finally(() => this.#tests.delete(id));
    this.#tests.set(id, result);
    return result;
  }

  async #test(webhook: Webhook): Promise<string | undefined> {
    const { error } = await this.#deliver(webhook, { status: "test", alerts: [] });
    if (error !== undefined) return error;
    this.#poll();
    this.#cluster.get(webhook.secret.id)?.step(this.#clock.now(), { kind: "tested" });
    await this.#record();
    return undefined;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.after(untilTickMs(this.#clock.now(), ALERT_POLL_MS), () => {
      this.#isScheduled = false;
      if (listWebhooks(this.#backend.view).length > 0) this.#schedule();
      this.#poll();
    });
  }

  #poll(): void {
    const backend = this.#backend;
    const webhooks = listWebhooks(backend.view);
    const { term, members, leader } = backend.status();
    // Another leader may have sent messages since. Its state is in the store.
    if (term !== this.#term || !backend.isLeader()) this.#cluster.clear();
    this.#term = term;
    for (const machines of [this.#cluster, this.#majority]) {
      for (const id of machines.keys()) {
        if (!webhooks.some(({ secret }) => secret.id === id)) machines.delete(id);
      }
    }
    if (webhooks.length === 0 || isRehearsal(backend.view)) return;
    const wall = backend.wall();
    // A follower that has a leader has nothing to report, and need not list the problems.
    const isFollowing = leader !== undefined && !backend.isLeader();
    const status = isFollowing ? undefined : readClusterStatus(backend);
    const majority = status ? observeMajority(status, members) : { problems: [], undecided: [] };
    const cluster = status?.stale === false ? observeCluster(status, backend.view) : undefined;
    for (const webhook of webhooks) {
      const saved = this.#saved[webhook.secret.id] ?? EMPTY_ALERT_STATE;
      this.#observe(this.#majority, { ...webhook, state: saved }, { ...majority, wall });
      if (cluster === undefined) continue;
      const problems = cluster.problems.filter(
        ({ kind, subject }) => kind !== "alert-undelivered" || subject !== webhook.name,
      );
      this.#observe(this.#cluster, webhook, { ...cluster, problems, wall });
    }
    void this.#record();
  }

  #observe(machines: Machines, webhook: Webhook, observation: Observation): void {
    const { id } = webhook.secret;
    const machine = machines.get(id) ?? new AlertMachine(webhook.delayMs, webhook.state);
    machines.set(id, machine);
    const effects = machine.step(this.#clock.now(), { kind: "observed", ...observation });
    for (const { message } of effects) {
      void this.#deliver(webhook, message).then((result) => {
        machine.step(this.#clock.now(), { kind: "sent", ...result });
        return this.#record();
      });
    }
  }

  async #deliver(webhook: Webhook, message: AlertMessage): Promise<DeliveryResult> {
    const { trust, log, metrics } = this.#backend;
    const { id, spec } = webhook.secret;
    const url = trust?.keyring.unseal(getSecretAssociatedData(id), spec.data);
    const cluster = readClusterStatus(this.#backend).cluster.name;
    const wall = this.#backend.wall();
    const payload = formatWebhookPayload(webhook.format, { ...message, cluster, wall });
    const timeoutMs = message.status === "test" ? WEBHOOK_TEST_TIMEOUT_MS : WEBHOOK_TIMEOUT_MS;
    const { error, retryAfterMs }: DeliveryResult = url?.ok
      ? await postWebhook(url.value.toString("utf8"), payload, timeoutMs)
      : { error: "this manager cannot decrypt the URL" };
    const fields = { webhook: webhook.name, status: message.status, count: message.alerts.length };
    if (error === undefined) log.write("info", "alert delivered", fields);
    else
      log.write("warn", "alert not delivered", {
        ...fields,
        reason: error,
        ...(retryAfterMs ? { retryAfterMs } : {}),
      });
    const result = error === undefined ? "delivered" : "failed";
    metrics.count("skein_alert_deliveries_total", 1, { webhook: webhook.name, result });
    return { error, retryAfterMs };
  }

  /** Stores each state that has changed. A write that fails is repeated after the next poll. */
  async #record(): Promise<void> {
    this.#saveMajorityStates();
    if (this.#isRecording) return;
    this.#isRecording = true;
    for (const webhook of listWebhooks(this.#backend.view)) {
      const { id: secretId, version, spec } = webhook.secret;
      const state = this.#cluster.get(secretId)?.state;
      if (state === undefined || isDeepStrictEqual(state, webhook.state)) continue;
      if (this.#backend.status().term !== this.#term) break;
      const labels = { ...spec.labels, ...formatWebhookLabels(webhook, state) };
      await this.#backend.propose(
        { kind: "update-secret", secretId, version, spec: { ...spec, labels }, isOther: false },
        undefined,
      );
    }
    this.#isRecording = false;
  }

  #saveMajorityStates(): void {
    // A manager that has just started may not know its webhooks yet.
    if (this.#majority.size === 0) return;
    const states = Object.fromEntries(
      [...this.#majority]
        .map(([id, { state }]) => [id, { firing: state.firing }] as const)
        .filter(([, { firing }]) => firing.length > 0),
    );
    if (isDeepStrictEqual(states, this.#saved)) return;
    saveFile(this.#path, JSON.stringify(states), this.#backend.log);
    this.#saved = states;
  }
}

function readSavedStates(path: string): SavedStates {
  try {
    const saved = tryParseJson(readFileSync(path, "utf8"));
    const states = decodeWith(v.record(v.string(), alertStateSchema), saved);
    return states.ok ? states.value : {};
  } catch {
    return {};
  }
}

/** What the data plane leaves unserved. It travels in the node's description. */
import type { Clock } from "@skein/common/io/clock";
import { PUBLISH_ADDRESSES_MAX } from "@skein/common/limits";
import {
  LIMIT_CHECK,
  type MachineFault,
  PART_CHECK,
  REQUESTS_CHECK_PREFIX,
} from "@skein/common/model/machine-fault";
import type { FaultReport, MessageFromDataPlane } from "../dataplane/protocol.ts";
import { VIP_PORTS_MAX } from "../limits.ts";
import { NODE_VIPS_MAX } from "../planes/loopback/node-addresses.ts";
import type { PoolShortage } from "../pools/pool-monitor.ts";
import { describePoolShortages, describeProxyRestart } from "../shortages/proxy-shortages.ts";
import { SHORTAGE_NOTICE_MS } from "../shortages/usage.ts";

type FaultName = FaultReport["name"] | "start" | "network";

/** Failing services that a node reports. It leaves room for the faults of the machine. */
const FAILING_SERVICES_MAX = 8;

const FREE_PORT = "If another program uses the port, stop it. The node keeps trying";

const FAULTS: Readonly<Record<FaultName, MachineFault>> = {
  "listen-addresses": {
    check: LIMIT_CHECK,
    problem:
      `published ports listen on only ${PUBLISH_ADDRESSES_MAX} of its addresses, ` +
      "which is the limit",
    remedy: "Choose the addresses: skein swarm update --publish-addr LIST",
  },
  "virtual-ports": {
    check: LIMIT_CHECK,
    problem:
      `its plain processes reach only ${VIP_PORTS_MAX} ports of other services, ` +
      `which is the limit; on a local cluster, faults reach the names of ${NODE_VIPS_MAX} services`,
    remedy: "Give them a network of their own: skein service update --own-network SERVICE",
  },
  dns: {
    check: PART_CHECK,
    problem: "its tasks cannot look up names, because its DNS server cannot listen",
    remedy:
      "Let the machine's other DNS server listen only on its own addresses " +
      "(dnsmasq: bind-interfaces). Then restart the node",
  },
  ports: { check: PART_CHECK, problem: "it cannot serve a published port", remedy: FREE_PORT },
  network: {
    check: PART_CHECK,
    problem: "it cannot configure the network of its tasks",
    remedy: "Run on it: skein doctor",
  },
  start: { check: PART_CHECK, problem: "its proxy cannot start", remedy: FREE_PORT },
};

export class DataPlaneFaults {
  readonly #faults = new Map<FaultName, MachineFault>();
  readonly #clock: Clock;
  #failingServices: readonly string[] = [];
  #shortages: readonly PoolShortage[] = [];
  #restart: { readonly fault: MachineFault; readonly until: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  recordRestart(reason: string): void {
    const fault = describeProxyRestart(reason, this.#shortages);
    this.#restart = { fault, until: this.#clock.now() + SHORTAGE_NOTICE_MS };
  }

  record(message: MessageFromDataPlane): void {
    // A new data plane knows nothing of its predecessor's requests. An old one reports again.
    if (message.kind === "ready") {
      this.#failingServices = [];
      this.#shortages = [];
    }

    if ("services" in message) this.#failingServices = message.services;
    else if ("shortages" in message) this.#shortages = message.shortages;
    else if (message.kind === "fault") this.#set(message.name, message.isPresent, message.cause);
    else if (message.kind === "failed") this.#set("start", true, message.error);
    else if (message.kind === "ready") this.#set("start", false);
  }

  /** `planeError` is why the plane has failed to configure the kernel, if it has. */
  list(planeError?: string): readonly MachineFault[] {
    this.#set("network", planeError !== undefined, planeError?.split("\n")[0]);
    const failing = this.#failingServices.slice(0, FAILING_SERVICES_MAX).map((service) => ({
      check: REQUESTS_CHECK_PREFIX + service,
      problem: `most of its requests to ${service} fail`,
      remedy: `Run: skein logs ${service}`,
    }));
    const restart = this.#restart;
    return [
      ...this.#faults.values(),
      ...(restart && this.#clock.now() < restart.until ? [restart.fault] : []),
      ...describePoolShortages(this.#shortages),
      ...failing,
    ];
  }

  #set(name: FaultName, isPresent: boolean, cause?: string): void {
    const fault = FAULTS[name];
    const problem = cause === undefined ? fault.problem : `${fault.problem}: ${cause}`;
    if (isPresent) this.#faults.set(name, { ...fault, problem });
    else this.#faults.delete(name);
  }
}

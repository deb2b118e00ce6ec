/**
 * The Engine API of a machine that is not in a cluster. `swarm init` and `swarm join` make it a
 * node. Other cluster requests get Docker's error. The standalone engine serves the rest.
 */

import type { RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { badRequest, WARNINGS_HEADER } from "@skein/common/api/api-error";
import type { NonManagerStatusResponse } from "@skein/common/api/status-response";
import { must } from "@skein/common/assert";
import type { Log } from "@skein/common/io/log";
import { tryParseJson } from "@skein/common/json";
import { planeSchema } from "@skein/common/model/cluster";
import { availabilitySchema } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { type Decoded, decodeWith } from "@skein/common/schema";
import {
  ApiException,
  empty,
  errorReply,
  json,
  orThrow,
  type Reply,
  SENT_REPLY,
  sendReply,
} from "@skein/common/system/http/reply";
import type { RouteRequest, Router } from "@skein/common/system/http/router";
import { createRouter, requireBody } from "@skein/common/system/http/router";
import {
  infoReply,
  pingReply,
  unsupportedRouteReply,
  versionReply,
} from "@skein/common/system/http/system-routes";
import { backupSourceSchema } from "@skein/common/wire/backup";
import * as v from "valibot";
import { ContainerApi, createBugReporter } from "../api/container-api.ts";
import { countLocalImages } from "../images/open-images.ts";
import { SWARM_BODY_BYTES_MAX } from "../limits.ts";
import { listUnsupportedNetworkModes } from "../planes/open-plane.ts";
import { findPinnedAddress } from "./follow-address.ts";
import { initSettingsSchema, parseInitSettings } from "./init-settings.ts";
import {
  initCluster,
  joinCluster,
  type MembershipRequest,
  type WorkerProcessOptions,
} from "./membership.ts";
import { NOT_IN_SWARM_ERROR, type StandaloneEngine } from "./standalone-engine.ts";

/** Responds to a waiting client: with an error message, or with undefined once the node is up. */
export type SwarmResponder = (error: string | undefined) => void;

export interface StandaloneApiDeps {
  readonly home: WorkerProcessOptions;
  readonly engine: StandaloneEngine;
  readonly log: Log;
  /** Called after an init or a join. */
  readonly done: (respond: SwarmResponder) => void;
  readonly bug: (error: unknown) => void;
}

const optional = v.optional(v.nullable(v.string()), "");
const nodeSchema = v.object({
  /** A Skein extension, which Docker's clients do not send. */
  ApiPort: v.optional(v.nullable(v.pipe(v.number(), v.integer(), v.minValue(0))), 0),
  ListenAddr: optional,
  AdvertiseAddr: optional,
  Availability: optional,
  DataPathAddr: optional,
});
const initSchema = v.object({
  ...nodeSchema.entries,
  ForceNewCluster: v.optional(v.nullable(v.boolean())),
  Backup: v.optional(backupSourceSchema),
  ...initSettingsSchema.entries,
});
const joinSchema = v.object({
  ...nodeSchema.entries,
  RemoteAddrs: v.optional(v.nullable(v.array(v.string()))),
  JoinToken: optional,
});

export const INACTIVE_SWARM_INFO = {
  NodeID: "",
  NodeAddr: "",
  LocalNodeState: "inactive",
  ControlAvailable: false,
  Error: "",
  RemoteManagers: null,
};

export class StandaloneApi {
  readonly #deps: StandaloneApiDeps;
  readonly #router: Router;
  readonly #connections = new Set<Socket>();
  #isEntering = false;
  /** Probed on first use. */
  #unavailablePlanes: ReturnType<typeof listUnsupportedNetworkModes> | undefined;

  constructor(deps: StandaloneApiDeps) {
    this.#deps = deps;
    const images = async (request: RouteRequest) =>
      (await this.#openEngine()).images.serve(request);
    this.#router = createRouter({
      handlers: {
        ping: ({ incoming }) => pingReply(incoming.method, "inactive"),
        version: versionReply,
        distribution: images,
        info: () => this.#info(),
        "skein-status": () => json({ node: null, stale: true } satisfies NonManagerStatusResponse),
        "swarm-init": (request) => this.#enter(request, initSwarm),
        "swarm-join": (request) => this.#enter(request, joinSwarm),
        "swarm-leave": () => errorReply(503, "not-in-swarm", "This node is not part of a swarm"),
      },
      scopes: { images },
      fallback: (request) => this.#serveContainers(request),
      onBug: createBugReporter(deps.bug),
    });
  }

  readonly handler: RequestListener = (incoming, response) => {
    const { socket } = incoming;
    if (!this.#connections.has(socket))
      socket.once("close", () => this.#connections.delete(socket));
    this.#connections.add(socket);
    this.#router.handler(incoming, response);
  };

  async #serveContainers(request: RouteRequest): Promise<Reply> {
    const { name, path } = request.route;
    if (ContainerApi.serves(name) && !path.startsWith("/skein/")) {
      const { containers } = await this.#openEngine();
      return must(containers.handlers[name], `a handler for ${name}`)(request);
    }
    // Not 404, which would make `docker run` look for an image.
    return unsupportedRouteReply(request) ?? { kind: "error", error: NOT_IN_SWARM_ERROR };
  }

  async #openEngine() {
    const parts = await this.#deps.engine.open();
    if (parts !== undefined) return parts;
    const message = "Cannot handle the request: this node is joining a swarm, or stopping";
    throw new ApiException(503, "unavailable", `${message}\nTry again.`);
  }

  async #enter(request: RouteRequest, enter: typeof initSwarm): Promise<Reply> {
    const { incoming, response, route } = request;
    const body = await requireBody(request, SWARM_BODY_BYTES_MAX);
    if (this.#isEntering) {
      return errorReply(
        503,
        "unavailable",
        "Cannot enter a swarm: another init or join is in progress",
      );
    }
    this.#isEntering = true;
    const warn = (warning: string): void => {
      this.#deps.log.write("warn", "entering a cluster", { warning });
      response.appendHeader(WARNINGS_HEADER, encodeURIComponent(warning));
    };
    const config = await enter(this.#deps.home, body, warn).catch((error: unknown) => {
      this.#isEntering = false;
      throw error;
    });
    this.#deps.done((error) => {
      this.#isEntering = false;
      // docker-py keeps a connection for each path, and would reach this outdated server again.
      for (const other of this.#connections) if (other !== incoming.socket) other.destroy();
      sendSwarmResult(response, error, route.name === "swarm-init" ? json(config.nodeId) : empty());
    });
    return SENT_REPLY;
  }

  async #info(): Promise<Reply> {
    const { home, engine } = this.#deps;
    this.#unavailablePlanes ??= listUnsupportedNetworkModes();
    const reasons: Readonly<Record<string, string>> = await this.#unavailablePlanes;
    return infoReply({
      id: "",
      name: home.name,
      plane: "none",
      stateDir: home.stateDir,
      driverStatus: planeSchema.options.map((name) => [
        `Plane ${name}`,
        reasons[name] === undefined ? "available" : `unavailable: ${reasons[name]}`,
      ]),
      swarm: INACTIVE_SWARM_INFO,
      containers: await engine.counts(),
      images: await countLocalImages(home.stateDir),
    });
  }
}

/** Writes synchronously, because the process may exit right after an error. */
export function sendSwarmResult(
  response: ServerResponse,
  error: string | undefined,
  success = empty(),
): void {
  // The next request must reach the node's new server, which is listening by now.
  response.setHeader("Connection", "close");
  void sendReply(error === undefined ? success : errorReply(500, "start-failed", error), response);
}

export function decodeSwarmRequest<S extends v.GenericSchema>(schema: S, body: Buffer): Decoded<S> {
  const fields = decodeWith(schema, tryParseJson(body.toString("utf8")));
  if (!fields.ok) throw new ApiException(400, "bad-request", fields.error.reason);
  return fields.value;
}

async function initSwarm(
  home: WorkerProcessOptions,
  body: Buffer,
  warn: MembershipRequest["warn"],
): Promise<NodeConfig> {
  const fields = decodeSwarmRequest(initSchema, body);
  const options = parseNodeOptions(fields);
  if (fields.ForceNewCluster === true) {
    const message = "Cannot force a new cluster: this machine has no cluster state";
    throw new ApiException(501, "unsupported", `${message}\nOmit --force-new-cluster.`);
  }
  const settings = parseInitSettings(fields, home.dataPort);
  if (!settings.ok)
    throw new ApiException(settings.error.status, "bad-request", settings.error.message);
  const created = await initCluster(home, {
    ...options,
    warn,
    pool: fields.DefaultAddrPool[0] ?? "",
    settings: settings.value,
    backup: fields.Backup,
  });
  return orThrow(created.ok ? created : badRequest(created.error));
}

async function joinSwarm(
  home: WorkerProcessOptions,
  body: Buffer,
  warn: MembershipRequest["warn"],
): Promise<NodeConfig> {
  const fields = decodeSwarmRequest(joinSchema, body);
  const joined = await joinCluster(home, {
    ...parseNodeOptions(fields),
    warn,
    remotes: fields.RemoteAddrs ?? [],
    token: fields.JoinToken ?? "",
  });
  return orThrow(joined.ok ? joined : badRequest(joined.error));
}

/** Validates the fields that init and join share. */
function parseNodeOptions(fields: Decoded<typeof nodeSchema>) {
  const availability = v.safeParse(availabilitySchema, fields.Availability || "active");
  if (!availability.success) throw new ApiException(400, "bad-request", "invalid Availability");
  if (!["", fields.AdvertiseAddr?.replace(/:\d+$/, "")].includes(fields.DataPathAddr ?? "")) {
    const message = "Cannot set --data-path-addr: data traffic uses the advertised address";
    throw new ApiException(501, "unsupported", `${message}\nUse --advertise-addr.`);
  }
  return {
    listen: fields.ListenAddr ?? "",
    // The node would move to the worker's own `--advertise-addr` at once, so it begins there.
    advertise: fields.AdvertiseAddr || (findPinnedAddress() ?? ""),
    availability: availability.output,
    apiPort: fields.ApiPort ?? 0,
  };
}

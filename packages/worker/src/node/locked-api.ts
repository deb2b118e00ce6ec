/**
 * The Engine API of a manager node whose keys are locked (crypto/autolock.ts). `swarm unlock`
 * unlocks the node and `swarm leave --force` leaves the cluster. Cluster requests are rejected with
 * Docker's message.
 */

import type { RequestListener } from "node:http";
import { shortText } from "@skein/common/schema";
import { unlockNode } from "@skein/common/system/crypto/autolock";
import { errorReply, SENT_REPLY } from "@skein/common/system/http/reply";
import { createRouter, requireBody } from "@skein/common/system/http/router";
import {
  infoReply,
  pingReply,
  unsupportedRouteReply,
  versionReply,
} from "@skein/common/system/http/system-routes";
import * as v from "valibot";
import { createBugReporter } from "../api/container-api.ts";
import { SWARM_BODY_BYTES_MAX } from "../limits.ts";
import type { WorkerProcessOptions } from "./membership.ts";
import type { SwarmResponder } from "./standalone-api.ts";
import { decodeSwarmRequest, INACTIVE_SWARM_INFO, sendSwarmResult } from "./standalone-api.ts";

export interface LockedApiDeps {
  /** The directory of the locked files. */
  readonly directory: string;
  readonly home: WorkerProcessOptions;
  readonly leave: () => void;
  /** Called after an unlock or a leave. */
  readonly done: (respond: SwarmResponder) => void;
  readonly bug: (error: unknown) => void;
}

const LOCKED =
  "Swarm is encrypted and needs to be unlocked before it can be used. " +
  'Please use "docker swarm unlock" to unlock it.';
const LOCKED_REPLY = errorReply(503, "locked", LOCKED);
const unlockSchema = v.object({ UnlockKey: shortText });

export function createLockedApi({
  directory,
  home,
  leave,
  done,
  bug,
}: LockedApiDeps): RequestListener {
  const swarm = { ...INACTIVE_SWARM_INFO, LocalNodeState: "locked", Error: LOCKED };
  const containers = { running: 0, stopped: 0 };
  return createRouter({
    handlers: {
      ping: ({ incoming }) => pingReply(incoming.method, "locked"),
      version: versionReply,
      info: () =>
        infoReply({ id: "", name: home.name, plane: "none", swarm, containers, images: 0 }),
      "swarm-unlock": async (request) => {
        const body = await requireBody(request, SWARM_BODY_BYTES_MAX);
        const unlocked = unlockNode(directory, decodeSwarmRequest(unlockSchema, body).UnlockKey);
        if (!unlocked.ok) {
          return errorReply(400, "bad-request", `swarm could not be unlocked: ${unlocked.error}`);
        }
        done((error) => sendSwarmResult(request.response, error));
        return SENT_REPLY;
      },
      "swarm-leave": ({ query, response }) => {
        if (!["1", "true"].includes(query.get("force") ?? "")) return LOCKED_REPLY;
        leave();
        done((error) => sendSwarmResult(response, error));
        return SENT_REPLY;
      },
    },
    fallback: (request) => unsupportedRouteReply(request) ?? LOCKED_REPLY,
    onBug: createBugReporter(bug),
  }).handler;
}

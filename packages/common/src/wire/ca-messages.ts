/**
 * Messages on `/ca`, as JSON over HTTPS with one request per connection. This is the only path open
 * to peers without a certificate. `GET /ca/root` returns the root certificates. `POST /ca/join`
 * takes a token and a public key. `POST /ca/renew` takes a public key from a node that shows its
 * certificate. `POST /ca/rejoin` takes a token from a node that shows an expired certificate.
 * `POST /ca/dial-back` has a manager dial a *candidate*: a machine that is to become a manager.
 */

import * as v from "valibot";
import type { ClusterId, NodeId } from "../ids.ts";
import { planeSchema } from "../model/cluster.ts";
import { availabilitySchema, roleSchema } from "../model/node.ts";
import { portMapSchema } from "../model/port-map.ts";
import { count, type Decoded, id, shortText, stringMap, text } from "../schema.ts";

const base64 = v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{1,512}={0,2}$/));
const addresses = v.pipe(v.array(v.pipe(v.string(), v.maxLength(253))), v.maxLength(8));

export const joinRequestSchema = v.object({
  token: shortText,
  /** SPKI, DER. Its digest is the node's id, so a repeated request names the same node. */
  publicKey: base64,
  /**
   * An ECDSA signature over `buildKeyProofText`, which proves that the sender holds the private
   * key.
   */
  proof: base64,
  name: v.pipe(v.string(), v.maxLength(253)),
  availability: availabilitySchema,
  addresses,
  /** The data planes that this machine does not support, each with the reason. */
  lacks: v.exactOptional(stringMap),
});
export type JoinRequest = Decoded<typeof joinRequestSchema>;

export const renewRequestSchema = v.object({ publicKey: base64, proof: base64, addresses });
export type CertificateRenewRequest = Decoded<typeof renewRequestSchema>;

/** The TLS handshake proves that the sender holds the node's key, so a copy of this is useless. */
export const rejoinRequestSchema = v.object({ token: shortText, addresses });
export type RejoinRequest = Decoded<typeof rejoinRequestSchema>;

/** A node shows its certificate instead of a token. Without a target, nothing is dialled. */
export const dialBackRequestSchema = v.object({
  token: v.optional(shortText),
  target: v.optional(
    v.object({
      host: shortText,
      port: v.pipe(count, v.maxValue(65_535)),
      /** The pre-shared key of the candidate's listener. */
      key: shortText,
    }),
  ),
});
export type DialBackRequest = Decoded<typeof dialBackRequestSchema>;

export const dialBackResponseSchema = v.object({
  /** The reachable managers, with the leader first. Empty for the workers' token. */
  managers: v.array(v.object({ nodeId: shortText, name: shortText, address: shortText })),
  /** The source address of the request. */
  seenAs: shortText,
  /** Why the target could not be dialled. */
  failure: v.optional(shortText),
});
export type DialBackResponse = Decoded<typeof dialBackResponseSchema>;

/** Requests a client certificate for the API: `POST /skein/v1/clients`. */
export const clientRequestSchema = v.object({
  name: v.pipe(v.string(), v.regex(/^[a-zA-Z0-9][a-zA-Z0-9_.+-]{0,62}$/, "Invalid name")),
  publicKey: base64,
  proof: base64,
  /** Defaults to the lifetime of a node certificate. */
  lifeMs: v.exactOptional(count),
  /** Its proof has another purpose, so a manager that ignores this field issues nothing. */
  readOnly: v.exactOptional(v.boolean()),
});
export type ClientCertificateRequest = Decoded<typeof clientRequestSchema>;

/** A follower forwards these requests to the leader. */
export const caRequestSchema = v.variant("kind", [
  v.object({ kind: v.literal("join"), request: joinRequestSchema }),
  v.object({ kind: v.literal("renew"), nodeId: id<NodeId>(), request: renewRequestSchema }),
  v.object({ kind: v.literal("rejoin"), certificatePem: text, request: rejoinRequestSchema }),
]);
export type CaRequest = Decoded<typeof caRequestSchema>;

export const issuedCertificateSchema = v.object({
  nodeId: id<NodeId>(),
  role: roleSchema,
  clusterId: id<ClusterId>(),
  clusterName: shortText,
  plane: planeSchema,
  taskPool: shortText,
  /** The managers to dial: "10.0.0.1:2377". */
  managers: v.array(shortText),
  /** How to reach the loopback addresses of a local cluster from another machine. */
  portMap: v.exactOptional(portMapSchema),
  /** The roots to trust. */
  caPem: text,
  /** The certificate. During a root rotation it is followed by its chain to a root. */
  certificatePem: text,
  /** The key to the sealed parts of the store. Only managers get it. */
  storeKey: v.exactOptional(v.object({ id: shortText, key: shortText })),
});
export type IssuedCertificate = Decoded<typeof issuedCertificateSchema>;

export const caErrorSchema = v.object({ code: shortText, message: shortText });

export type KeyProofPurpose = "join" | "renew" | "client" | "read-only-client";

/** The text that a proof signs. It names the purpose, so a proof cannot be reused for another. */
export function buildKeyProofText(purpose: KeyProofPurpose, publicKey: string): string {
  return `skein ca 1 ${purpose} ${publicKey}`;
}

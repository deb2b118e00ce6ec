/** Every decoder of network input, each with valid frames for the fuzzer to mutate. */

import { decodeGoStruct } from "@skein/common/api/go-decode";
import { swarmSpecShape } from "@skein/common/api/swarm-spec";
import { logIndex } from "@skein/common/ids";
import { decodeWith } from "@skein/common/schema";
import { storeKeyFromJson } from "@skein/common/system/crypto/store-key";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import { digestRootCertificate } from "@skein/common/system/tls/ca-client";
import { parseJoinToken } from "@skein/common/trust/join-token";
import {
  caErrorSchema,
  caRequestSchema,
  clientRequestSchema,
  dialBackRequestSchema,
  dialBackResponseSchema,
  issuedCertificateSchema,
  joinRequestSchema,
  renewRequestSchema,
} from "@skein/common/wire/ca-messages";
import { decode, encode } from "@skein/common/wire/codec";
import { fromNodeSchema, toNodeSchema } from "@skein/common/wire/dispatch-messages";
import { gossipMessageSchema } from "@skein/common/wire/gossip-messages";
import { identityAnswerSchema } from "@skein/common/wire/identity-messages";
import { logCopyResponseSchema, logCopySchema } from "@skein/common/wire/log-copy-messages";
import {
  logCreditSchema,
  logMessageSchema,
  logRequestSchema,
} from "@skein/common/wire/log-messages";
import {
  fromRelayClientSchema,
  relayJoinedSchema,
  toRelayClientSchema,
} from "@skein/common/wire/relay-messages";
import {
  serviceIdRequestSchema,
  serviceIdResponseSchema,
} from "@skein/common/wire/service-id-messages";
import {
  withdrawalRequestSchema,
  withdrawalResponseSchema,
} from "@skein/common/wire/withdrawal-messages";
import { serviceSpecShape } from "@skein/manager/api/engine/service-shape";
import {
  callBatchSchema,
  callResponseBatchSchema,
} from "@skein/manager/api/shell/forward/call-messages";
import { archiveAckSchema } from "@skein/manager/bundles/bundle-store";
import {
  managerAnnouncementResponseSchema,
  managerAnnouncementSchema,
} from "@skein/manager/replication/member-messages";
import { digestMessageSchema } from "@skein/manager/replication/peer-messages";
import { snapshotMessageSchema } from "@skein/manager/replication/snapshot-transfer";
import { commandEnvelopeSchema } from "@skein/manager/store/command";
import { createStore } from "@skein/manager/store/store";
import { raftConfigurationSchema, raftMessageSchema } from "@skein/raft/protocol";
import { parseRequestHead, parseResponseHead } from "@skein/worker/dataplane/http/http-head";
import { decodeStreamMessage } from "@skein/worker/dataplane/stream-batch";
import { encodeStreamFrame } from "@skein/worker/dataplane/stream-frame";
import { decodeDnsQuery } from "@skein/worker/dns/message";
import type * as v from "valibot";
import type { Rng } from "./fuzzer.ts";
import { sample, sampleValid } from "./sample.ts";

export interface Target {
  readonly name: string;
  /** Valid frames. */
  readonly seeds: (random: Rng) => readonly Uint8Array[];
  /** Decodes one frame and returns whether it was accepted. Any exception is a finding. */
  readonly read: (bytes: Uint8Array) => boolean;
}

const SAMPLES = 24;

/** An accepted message must survive a round trip, or two nodes could disagree on its content. */
export function message(name: string, schema: v.GenericSchema): Target {
  const read = (bytes: Uint8Array): boolean => {
    const first = decode(schema, bytes);
    if (!first.ok) return false;
    const again = decode(schema, encode(first.value));
    if (!again.ok) throw new Error(`not taken again: ${again.error.reason}`);
    return true;
  };
  return { name, read, seeds: (random) => samples(random, schema, encode) };
}

function json(name: string, schema: v.GenericSchema): Target {
  const read = (bytes: Uint8Array): boolean => {
    const value = parseJson(bytes);
    return value !== undefined && decodeWith(schema, value).ok;
  };
  return { name, read, seeds: (random) => samples(random, schema, jsonBytes) };
}

/** The second kind has the right shape, and may fail a check such as that of an address. */
function samples(random: Rng, schema: v.GenericSchema, write: (value: unknown) => Uint8Array) {
  const valid = Array.from({ length: SAMPLES }, () => sampleValid(schema, random));
  const plausible = Array.from({ length: SAMPLES / 2 }, () => sample(schema, random));
  return [...valid, ...plausible].map((value) => write(value));
}

function text(name: string, lines: readonly string[], read: (bytes: Buffer) => boolean): Target {
  const seeds = lines.map((line) => Buffer.from(line, "latin1"));
  return { name, seeds: () => seeds, read: (bytes) => read(Buffer.from(bytes)) };
}

const REQUESTS = [
  "GET /a?b HTTP/1.1\r\nHost: web\r\nContent-Length: 3\r\nConnection: close, x\r\n\r\n",
  "POST / HTTP/1.1\r\nHost: web\r\nTransfer-Encoding: chunked\r\nCookie: a=b\r\n\r\n",
  "GET / HTTP/1.1\r\nHost: web\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
];
const RESPONSE =
  "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nKeep-Alive: timeout=5\r\nSet-Cookie: a\r\n\r\n";
const QUERY = "1234010000010000000000010377656205736b65696e00000100010000291000000000000000";
/** The root certificate of a made-up cluster. */
const ROOT = `-----BEGIN CERTIFICATE-----
MIIBhDCCASmgAwIBAgIQUdiNjbiV+DWm7mLgiJsdgzAKBggqhkjOPQQDAjAgMQsw
CQYDVQQKEwJjMTERMA8GA1UEAxMIc3dhcm0tY2EwHhcNMjMxMTE0MjExMzIwWhcN
NDMxMTA5MjIxMzIwWjAgMQswCQYDVQQKEwJjMTERMA8GA1UEAxMIc3dhcm0tY2Ew
WTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASBCShQhsRYm+riOG7w3unEsPYDc80z
uOjozXGoBRvHa99r3dv+/tm2odMTdKVlJ9KBxwlYSyPoN9mXMyD6HBVuo0UwQzAS
BgNVHRMBAf8ECDAGAQH/AgEBMA4GA1UdDwEB/wQEAwIBBjAdBgNVHQ4EFgQUOZAq
EzzL2DxsdC8UpTajKqORWEIwCgYIKoZIzj0EAwIDSQAwRgIhAPTyhCQ953LUHAtk
3GspJ27nJlaZ2LsTZ4q+LmSxM0G/AiEA/IgFX6SE+AA//BmOpPDGOXSNColVqyIq
mzI+hWEUnxo=
-----END CERTIFICATE-----
`;
const SPEC = {
  Name: "web",
  Labels: { a: "b" },
  TaskTemplate: { ContainerSpec: { Image: "host", Command: ["x"], Env: ["A=b"] }, Resources: {} },
  Mode: { Replicated: { Replicas: 3 } },
  UpdateConfig: { Parallelism: 1, Delay: 1_000_000_000, MaxFailureRatio: 0.5 },
  EndpointSpec: { Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 8080 }] },
};

export const TARGETS: readonly Target[] = [
  message("/raft", raftMessageSchema),
  message("/raft, digest", digestMessageSchema),
  message("/raft, configuration", raftConfigurationSchema),
  message("/raft, entry", commandEnvelopeSchema),
  message("/snapshot", snapshotMessageSchema),
  message("/members, announcement", managerAnnouncementSchema),
  message("/members, answer", managerAnnouncementResponseSchema),
  message("/bundles, kept", archiveAckSchema),
  message("/relay, to the manager", fromRelayClientSchema),
  message("/relay, from the manager", toRelayClientSchema),
  message("/back", relayJoinedSchema),
  message("/calls", callBatchSchema),
  message("/calls, answers", callResponseBatchSchema),
  message("/dispatch, to the leader", fromNodeSchema),
  message("/dispatch, to the worker", toNodeSchema),
  message("/withdrawals, request", withdrawalRequestSchema),
  message("/withdrawals, answer", withdrawalResponseSchema),
  message("/identity", identityAnswerSchema),
  message("/gossip", gossipMessageSchema),
  message("/logs, request", logRequestSchema),
  message("/logs, credit", logCreditSchema),
  message("/logs, answer", logMessageSchema),
  message("/log-copies", logCopySchema),
  message("/log-copies, answer", logCopyResponseSchema),
  message("/service-ids", serviceIdRequestSchema),
  message("/service-ids, answer", serviceIdResponseSchema),
  json("/ca/join", joinRequestSchema),
  json("/ca/renew", renewRequestSchema),
  json("/ca/dial-back", dialBackRequestSchema),
  json("/ca/dial-back, answer", dialBackResponseSchema),
  json("/ca, answer", issuedCertificateSchema),
  json("/ca, refusal", caErrorSchema),
  json("/skein/v1/ca", caRequestSchema),
  json("/skein/v1/clients", clientRequestSchema),
  {
    name: "a snapshot",
    seeds: () => [createStore().snapshot()],
    read: (bytes) => createStore().restore(logIndex(1), bytes).ok,
  },
  {
    name: "/stream",
    seeds: () => [
      encodeStreamFrame(1, { kind: "refused", code: "busy", reason: "full" }),
      encodeStreamFrame(7, { kind: "window", bytes: 65_536 }),
      encodeStreamFrame(9, { kind: "data", payload: Buffer.from("hello") }),
      Buffer.concat([encodeStreamFrame(1, { kind: "accepted" }), Buffer.alloc(40, 97)]),
      Buffer.from("0b00070300000001686900050400000001", "hex"),
    ],
    read: (bytes) => decodeStreamMessage(bytes).ok,
  },
  {
    name: "/api",
    seeds: () => [Buffer.from("0068656c6c6f", "hex"), Buffer.from("01", "hex")],
    read: readDuplex,
  },
  text("a request's head", REQUESTS, (bytes) => parseRequestHead(bytes).kind === "head"),
  text("an answer's head", [RESPONSE], (bytes) => parseResponseHead(bytes, "GET").kind === "head"),
  {
    name: "DNS",
    seeds: () => [Buffer.from(QUERY, "hex")],
    read: (bytes) => decodeDnsQuery(bytes).ok,
  },
  text("a join token", [`SWMTKN-1-${"a".repeat(50)}-${"b".repeat(25)}`], (bytes) => {
    return parseJoinToken(bytes.toString("utf8")).ok;
  }),
  text("a root", [ROOT], (bytes) => {
    return digestRootCertificate(bytes.toString("utf8")) !== "";
  }),
  text("the store key", [JSON.stringify({ id: "k1", key: "A".repeat(43) })], (bytes) => {
    const value = parseJson(bytes);
    return value !== undefined && storeKeyFromJson(value).ok;
  }),
  text("POST /services/create", [JSON.stringify(SPEC)], (bytes) => {
    const value = parseJson(bytes);
    return value !== undefined && decodeGoStruct(serviceSpecShape, value).ok;
  }),
  text("POST /swarm/update", ['{"Name":"default","CAConfig":{"NodeCertExpiry":1}}'], (bytes) => {
    const value = parseJson(bytes);
    return value !== undefined && decodeGoStruct(swarmSpecShape, value).ok;
  }),
];

/** Feeds the bytes to a stream as if a peer had sent them on the stream's link. */
function readDuplex(bytes: Uint8Array): boolean {
  const { stream, receiver } = createLinkDuplex();
  let isBroken = false;
  stream.on("error", () => {
    isBroken = true;
  });
  const peer = { nodeId: "n1", role: "manager", clusterId: "c1" } as never;
  receiver.opened({
    peer,
    remote: "",
    send: () => true,
    queuedBytes: () => 0,
    pause: () => undefined,
    resume: () => undefined,
    close: () => {
      isBroken = true;
    },
  });
  receiver.message(bytes);
  const isTaken = !isBroken;
  stream.destroy(); // This also closes the link.
  return isTaken;
}

function jsonBytes(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString("utf8"));
  } catch {
    return undefined;
  }
}

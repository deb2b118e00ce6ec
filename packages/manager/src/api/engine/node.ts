/** Our node <-> the Engine API's Node. */

import { badRequest, type Checked } from "@skein/common/api/api-error";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import type { ApiManagerStatus, ApiNode, ApiTlsInfo } from "@skein/common/api/objects";
import { validateFieldSizes } from "@skein/common/api/store-bounds";
import { formatWallTime } from "@skein/common/api/time";
import { escapeName } from "@skein/common/control-characters";
import type { Node, NodeSpec, NodeTls } from "@skein/common/model/node";
import { ok } from "@skein/common/result";
import {
  GENERIC_RESOURCE_LABEL,
  listNodeGenericResources,
} from "../../leader/scheduler/generic.ts";
import type { RootCertificateInfo } from "../../trust/known-root.ts";
import { nodeSpecShape } from "./service-shape.ts";

/**
 * Information that the store's rows lack: the leader, which managers respond, and parsed root CAs.
 */
export interface NodeContext {
  readonly leader: string | undefined;
  /** By node id. A missing entry means unknown. */
  readonly reachable: ReadonlyMap<string, boolean>;
  /** The cluster's root certificates, by digest. */
  readonly roots: ReadonlyMap<string, RootCertificateInfo>;
  /** Status messages, by node id. */
  readonly messages: ReadonlyMap<string, string>;
}

export function nodeToEngine(node: Node, context: NodeContext): ApiNode {
  const { description, spec, status, manager } = node;
  const message = context.messages.get(node.id);
  return {
    ID: node.id,
    Version: { Index: node.version },
    CreatedAt: formatWallTime(node.createdAt),
    UpdatedAt: formatWallTime(node.updatedAt),
    Spec: {
      ...(spec.name === undefined ? {} : { Name: spec.name }),
      Labels: spec.labels,
      Role: spec.role,
      Availability: spec.availability,
    },
    Description: {
      Hostname: escapeName(description.hostname),
      Platform: { Architecture: description.architecture, OS: description.os },
      Resources: {
        NanoCPUs: description.nanoCpus,
        MemoryBytes: description.memoryBytes,
        ...genericResources(node),
      },
      Engine: { EngineVersion: description.engineVersion },
      TLSInfo: tlsInfo(description.tls, context.roots),
    },
    Status: {
      State: status.state,
      ...(message === undefined ? {} : { Message: message }),
      Addr: description.address,
    },
    ...(manager === undefined ? {} : { ManagerStatus: managerStatus(node, context) }),
  };
}

/** Empty if the node reported no TLS details, or if the cluster no longer knows its issuer. */
function tlsInfo(tls: NodeTls | undefined, roots: NodeContext["roots"]): ApiTlsInfo {
  const issuer = roots.get(tls?.issuer ?? "");
  if (tls === undefined || issuer === undefined) return {};
  return {
    TrustRoot: tls.roots.map((digest) => roots.get(digest)?.pem ?? "").join(""),
    CertIssuerSubject: issuer.subject,
    CertIssuerPublicKey: issuer.publicKey,
  };
}

function genericResources(node: Node): { readonly GenericResources?: readonly object[] } {
  const labels = Object.keys(node.spec.labels).filter((label) =>
    label.startsWith(GENERIC_RESOURCE_LABEL),
  );
  if (labels.length === 0) return {};
  const GenericResources = labels.sort().flatMap((label): readonly object[] => {
    const Kind = label.slice(GENERIC_RESOURCE_LABEL.length);
    const units = listNodeGenericResources(node, Kind);
    if (units.every((unit) => unit === "")) {
      return [{ DiscreteResourceSpec: { Kind, Value: units.length } }];
    }
    return units.map((Value) => ({ NamedResourceSpec: { Kind, Value } }));
  });
  return { GenericResources };
}

export function readNodeSpec(body: unknown): Checked<NodeSpec> {
  const decoded = decodeGoStruct(nodeSpecShape, body);
  if (!decoded.ok) return badRequest(decoded.error);
  const { Name, Labels, Role = "", Availability = "" } = decoded.value.value;
  const role = (["manager", "worker"] as const).find((known) => known === Role);
  if (role === undefined) return badRequest(`invalid Role: ${JSON.stringify(Role)}`);
  const states = ["active", "pause", "drain"] as const;
  const availability = states.find((known) => known === Availability);
  if (availability === undefined) {
    return badRequest(`invalid Availability: ${JSON.stringify(Availability)}`);
  }
  const large = validateFieldSizes(nodeSpecShape, decoded.value.value, "Cannot update the node");
  if (large !== undefined) return large;
  const name = Name === undefined ? {} : { name: Name };
  return ok({ ...name, labels: Labels ?? {}, role, availability });
}

function managerStatus(node: Node, context: NodeContext): ApiManagerStatus {
  const reachable = context.reachable.get(node.id);
  return {
    ...(context.leader === node.id ? { Leader: true } : {}),
    Reachability: reachable === undefined ? "unknown" : reachable ? "reachable" : "unreachable",
    Addr: node.manager?.address ?? "",
  };
}

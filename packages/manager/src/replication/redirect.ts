/** How a manager that is not the leader redirects clients to the leader. */
import type { Link, LinkAcceptor } from "@skein/common/io/network";
import { encode } from "@skein/common/wire/codec";
import { listVoters } from "@skein/raft/quorum";
import type { ManagerStatus } from "./dependencies.ts";

/** Restricts a path to managers. Workers are rejected. */
export function restrictToManagers(accept: LinkAcceptor): LinkAcceptor {
  return (peer, query) =>
    peer.role === "manager" ? accept(peer, query) : "only managers may use this path";
}

/** Sends a worker one redirect and closes the link. */
export function redirectWorker(status: ManagerStatus): ReturnType<LinkAcceptor> {
  const { leader } = status;
  const managers = listManagerAddresses(status);
  const reason = leader === undefined ? "no leader is known here" : "this is not the leader";
  const message = { kind: "redirect", managers, reason } as const;
  return {
    opened: (link) => {
      link.send(encode(leader === undefined ? message : { ...message, leader: leader.address }));
      link.close(reason);
    },
    message: () => undefined,
    closed: () => undefined,
  };
}

/** Redirects a manager that announces itself. */
export function redirectAnnouncement({ leader }: ManagerStatus): ReturnType<LinkAcceptor> {
  let open: Link | undefined;
  return {
    opened: (link) => (open = link),
    message: () => {
      const base = { kind: "redirect" } as const;
      open?.send(encode(leader === undefined ? base : { ...base, leader: leader.address }));
    },
    closed: () => (open = undefined),
  };
}

export function listManagerAddresses({ raft }: ManagerStatus): readonly string[] {
  const { addresses } = raft.configuration;
  return Object.values(addresses)
    .map((member) => member.address)
    .sort();
}

/** The manager that would campaign first if this leader died (raft/election.ts). */
export function findSuccessorAddress({ raft, linked }: ManagerStatus): string | undefined {
  const first = listVoters(raft.configuration).find((id) => linked.includes(id));
  return raft.configuration.addresses[first ?? ""]?.address;
}

/** Handlers for a link that carries no messages and only shows that this process is alive. */
export const createNoopLinkReceiver = {
  opened: () => undefined,
  message: () => undefined,
  closed: () => undefined,
};

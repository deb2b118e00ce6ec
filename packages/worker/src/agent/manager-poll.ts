/** Sends one request to every manager's `/withdrawals`, and collects what arrives in time. */
import type { Clock } from "@skein/common/io/clock";
import type { Network } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import {
  type StoredTasks,
  type WithdrawalRequest,
  withdrawalResponseSchema,
} from "@skein/common/wire/withdrawal-messages";
import { TableAssembler } from "./table-assembler.ts";

export interface ManagerResponse {
  readonly stored: StoredTasks;
  /** Files, certificates and routes. */
  readonly messages: MessageToWorker[];
}

export interface ManagerPoll {
  readonly addresses: readonly string[];
  readonly request: WithdrawalRequest;
  readonly timeoutMs: number;
}

/** A removal is final, so no replica can be newer. */
const REMOVED: ManagerResponse = {
  stored: { kind: "tasks", index: Number.MAX_SAFE_INTEGER, tasks: [] },
  messages: [],
};

/** Calls `done` once, with the newest replica last. */
export function pollManagers(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  { addresses, request, timeoutMs }: ManagerPoll,
  done: (responses: readonly ManagerResponse[]) => void,
): { cancel(): void } {
  const responses: ManagerResponse[] = [];
  const dials = new Map<string, { cancel(): void }>();
  const cancel = (): void => {
    timer.cancel();
    for (const dial of dials.values()) dial.cancel();
    dials.clear();
  };
  const finish = (): void => {
    cancel();
    done(responses.toSorted((a, b) => a.stored.index - b.stored.index));
  };
  const timer = clock.after(addresses.length === 0 ? 0 : timeoutMs, finish);
  for (const address of new Set(addresses)) {
    const parts = new TableAssembler();
    let response: ManagerResponse | undefined;
    const message = (bytes: Uint8Array): void => {
      const decoded = decode(withdrawalResponseSchema, bytes);
      if (!decoded.ok || !dials.has(address)) return;
      if (decoded.value.kind === "tasks") {
        if (response !== undefined) return;
        response = { stored: decoded.value, messages: [] };
        responses.push(response);
        return;
      }
      const joined = parts.join(decoded.value);
      if (joined !== undefined) response?.messages.push(joined);
    };
    // Only a manager may withdraw a task, whatever listens at a manager's old address.
    const dial = network.dial(
      { address, path: "/withdrawals", expectRole: "manager" },
      {
        opened: (link) => void link.send(encode(request)),
        message,
        closed: ({ cause }) => {
          if (cause === "removed" && dials.has(address)) responses.push(REMOVED);
          if (dials.delete(address) && dials.size === 0) finish();
        },
      },
    );
    dials.set(address, dial);
  }
  return { cancel };
}

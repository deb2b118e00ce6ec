/** The server side of calls from other managers (call-messages.ts). */
import type { Link, LinkReceiver } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { callBatchSchema, type LeaderCall, type LeaderCallResponse } from "./call-messages.ts";
import { LeaderCallBatcher } from "./outbox.ts";

/** Always resolves to a response, and never throws. */
export type LeaderCallHandler = (call: LeaderCall) => Promise<LeaderCallResponse>;

/** Receives the calls of one link. */
export function createLeaderCallReceiver(handleCall: LeaderCallHandler): LinkReceiver {
  let link: Link | undefined;
  const outbox = new LeaderCallBatcher<LeaderCallResponse>((answers) => encode({ answers }));
  return {
    opened: (opened) => {
      link = opened;
      outbox.open(opened);
    },
    drained: () => outbox.flush(),
    message: (bytes) => {
      const message = decode(callBatchSchema, bytes);
      if (!message.ok) return link?.close(`calls rejected: ${message.error.reason}`);
      for (const call of message.value.calls) {
        void handleCall(call).then((response) => outbox.add(response));
      }
    },
    closed: () => outbox.close(),
  };
}

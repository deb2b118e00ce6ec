/** The messages on the launcher's steering socket (mode 0600). Each is one line of JSON. */
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import { count, type Decoded, decodeJson, strings, text } from "@skein/common/schema";
import * as v from "valibot";

export const steeringRequestSchema = v.variant("do", [
  /** Steering covers the ports of these services, until the connection closes. */
  v.object({ do: v.literal("start"), services: strings }),
  /** A command is about to be spawned. No client is attributed until its pid is known. */
  v.object({ do: v.literal("begin"), run: count, replica: text }),
  v.object({ do: v.literal("spawned"), run: count, pid: v.optional(count) }),
  v.object({ do: v.literal("end"), run: count }),
]);
export type SteeringRequest = Decoded<typeof steeringRequestSchema>;

/**
 * `whole`: the run had a connection to its replica, and none can have gone elsewhere. `part`: one
 * may have. `none`: no connection is known to have reached the replica.
 */
const outcomeSchema = v.picklist(["whole", "part", "none"]);
export type SteeringOutcome = Decoded<typeof outcomeSchema>;

export const steeringResponseSchema = v.variant("kind", [
  v.object({ kind: v.literal("started"), error: v.optional(text) }),
  v.object({ kind: v.literal("ended"), run: count, outcome: outcomeSchema }),
]);
export type SteeringResponse = Decoded<typeof steeringResponseSchema>;

export function sendSteeringMessage(
  socket: Socket,
  message: SteeringRequest | SteeringResponse,
): void {
  if (socket.writable) socket.write(`${JSON.stringify(message)}\n`);
}

/** A malformed line closes the connection. */
export function onSteeringMessages<Schema extends v.GenericSchema>(
  socket: Socket,
  schema: Schema,
  listener: (message: v.InferOutput<Schema>) => void,
): void {
  socket.on("error", () => undefined);
  createInterface({ input: socket })
    .on("error", () => undefined)
    .on("line", (line) => {
      const message = decodeJson(schema, line);
      if (message === undefined) socket.destroy();
      else listener(message);
    });
}

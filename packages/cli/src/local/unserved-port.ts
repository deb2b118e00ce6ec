/** A published port that the launcher cannot serve. */
import { readMessageValues } from "@skein/common/model/message-codes";
import { type Decoded, text } from "@skein/common/schema";
import * as v from "valibot";

export const unservedPortSchema = v.object({
  /** "host:port" */
  address: text,
  problem: text,
});
export type UnservedPort = Decoded<typeof unservedPortSchema>;

export function describeUnservedPort(address: string, reason: string): UnservedPort {
  return { address, problem: `${address} is not served: ${reason}` };
}

/** A launcher of 0.17.0 sends only the lines of all its problems. */
export function readUnservedPorts(message: string): readonly UnservedPort[] {
  return message.split("\n").flatMap((problem) => {
    const [address] = readMessageValues(problem, "port-unserved");
    return address === undefined ? [] : [{ address, problem }];
  });
}

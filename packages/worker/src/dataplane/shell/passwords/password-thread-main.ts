/** The thread that hashes passwords for the ingress. It answers each message with a boolean. */
import { parentPort } from "node:worker_threads";
import { matchesPassword } from "./password-hashes.ts";
import type { PasswordCheck } from "./password-thread.ts";

parentPort?.on("message", ({ password, hash }: PasswordCheck) => {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  parentPort?.postMessage(matchesPassword(Buffer.from(password, "latin1"), hash));
});

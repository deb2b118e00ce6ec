/**
 * Decides which role a join token grants, or why the token is refused. Pure. Secrets are compared
 * in constant time, so the duration of a rejection reveals nothing about them.
 */
import { fail, ok, type Result } from "@skein/common/result";
import { parseJoinToken } from "@skein/common/trust/join-token";

/** The parts of the cluster's current join tokens. */
export interface JoinTokenParts {
  readonly digest: string;
  readonly workerSecret: string;
  readonly managerSecret: string;
}

export interface JoinTokenError {
  readonly code: "token-invalid" | "token-of-another-cluster" | "token-rotated";
  readonly message: string;
}

export function verifyJoinToken(
  text: string,
  current: JoinTokenParts,
): Result<"manager" | "worker", JoinTokenError> {
  const token = parseJoinToken(text);
  if (!token.ok)
    return reject("token-invalid", "A valid join token is necessary to join this cluster");
  const { digest, secret } = token.value;
  if (digest !== current.digest) {
    return reject("token-of-another-cluster", "the join token belongs to another cluster");
  }
  const isWorker = isEqual(secret, current.workerSecret);
  const isManager = isEqual(secret, current.managerSecret);
  if (isWorker) return ok("worker");
  if (isManager) return ok("manager");
  return reject(
    "token-rotated",
    "A valid join token is necessary to join this cluster: this token is invalid or was " +
      "rotated (to get the current one, run on a manager: skein swarm join-token worker)",
  );
}

function reject(code: JoinTokenError["code"], message: string) {
  return fail<JoinTokenError>({ code, message });
}

/** Constant-time comparison: it reads every character, even after a mismatch. */
function isEqual(a: string, b: string): boolean {
  let differences = a.length ^ b.length;
  for (let at = 0; at < a.length; at += 1) {
    differences |= a.charCodeAt(at) ^ b.charCodeAt(at % Math.max(1, b.length));
  }
  return differences === 0 && b.length > 0;
}

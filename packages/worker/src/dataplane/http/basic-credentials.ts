/** Reads the credentials of HTTP's Basic scheme (RFC 7617). */
import type { RequestHead } from "./http-head.ts";

export interface BasicCredentials {
  /** One character per byte, like the password. */
  readonly user: string;
  readonly password: string;
}

/** The length bounds the work of hashing. It fits the longest name and password of `htpasswd`. */
const BASIC = /^basic +([+/A-Za-z0-9]{1,684}={0,2})$/i;

/** Undefined unless the request has exactly one Authorization field, of this scheme. */
export function readBasicCredentials({ fields }: RequestHead): BasicCredentials | undefined {
  const [field, other] = fields.list.filter(({ lower }) => lower === "authorization");
  const [, encoded] = BASIC.exec(field?.value ?? "") ?? [];
  if (encoded === undefined || other !== undefined) return undefined;
  const text = Buffer.from(encoded, "base64").toString("latin1");
  const colon = text.indexOf(":");
  return colon < 0 ? undefined : { user: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** The config that `skein.http.error-page` names, and how it reaches the nodes. */
import { ERROR_PAGE_BYTES_MAX } from "../limits.ts";
import { fail, ok, type Result } from "../result.ts";

/** Where a node keeps its pages, in its state directory. */
export const ERROR_PAGE_DIRECTORY = "error-pages";

/** A secret's name has no colon, so a page travels apart from a certificate of that name. */
const DELIVERY_PREFIX = "error-page:";

/** The name under which nodes get the config, in a `certificate` message. */
export function toErrorPageDeliveryName(config: string): string {
  return `${DELIVERY_PREFIX}${config}`;
}

/** Undefined if the message holds no page. */
export function readErrorPageDeliveryName(name: string): string | undefined {
  return name.startsWith(DELIVERY_PREFIX) ? name.slice(DELIVERY_PREFIX.length) : undefined;
}

export function checkErrorPage({ length }: Uint8Array): Result<undefined, string> {
  if (length <= ERROR_PAGE_BYTES_MAX) return ok(undefined);
  return fail(`it has ${length} bytes, and the limit is ${ERROR_PAGE_BYTES_MAX}`);
}

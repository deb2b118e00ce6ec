/** A one-off job runs a single command for `skein service run`, and is removed afterwards. */
import type { ServiceSpec } from "./service.ts";
import { isJob } from "./service-mode.ts";

export function isOneOffJob({ labels, mode }: ServiceSpec): boolean {
  return isJob(mode) && labels["skein.one-off"] !== undefined;
}

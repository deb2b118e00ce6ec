/**
 * Messages on `/service-ids`. A node asks a manager which services have certain names, to learn
 * whose access logs it may expire. A manager that cannot prove its store current closes the link.
 */
import * as v from "valibot";
import type { ServiceId } from "../ids.ts";
import { id, shortText } from "../schema.ts";

/** Names in one request. */
export const SERVICE_ID_NAMES_MAX = 1000;

export const serviceIdRequestSchema = v.object({
  names: v.pipe(v.array(shortText), v.maxLength(SERVICE_ID_NAMES_MAX)),
});

/** It omits the names that no service has. */
export const serviceIdResponseSchema = v.object({
  services: v.array(v.object({ name: shortText, serviceId: id<ServiceId>() })),
});

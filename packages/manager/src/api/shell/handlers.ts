/**
 * Maps route names to handlers. The type requires a handler for every route, except for uploads,
 * images and the routes that a task's node answers (task-proxy.ts).
 */
import type {
  ImageRouteName,
  RouteName,
  TaskRouteName,
  UploadRouteName,
} from "@skein/common/api/routes";
import { VOLUME_HANDLERS } from "../volumes/shell/routes.ts";
import type { ApiHandler } from "./handler.ts";
import { LOG_HANDLERS } from "./logs/handlers.ts";
import { ALERT_HANDLERS } from "./routes/alerts.ts";
import { BACKUP_HANDLERS } from "./routes/backup.ts";
import { BUNDLE_HANDLERS } from "./routes/bundles.ts";
import { CLIENT_HANDLERS } from "./routes/clients.ts";
import { CONTAINER_HANDLERS } from "./routes/containers.ts";
import { auditHandler } from "./routes/diagnostics.ts";
import { drainHandler } from "./routes/drain.ts";
import type { EventHub } from "./routes/events.ts";
import { IMAGE_HANDLERS } from "./routes/images.ts";
import { liveStreamHandler } from "./routes/live.ts";
import { NETWORK_HANDLERS } from "./routes/networks.ts";
import { OBJECT_HANDLERS } from "./routes/objects.ts";
import { SECRET_HANDLERS } from "./routes/secrets.ts";
import { SERVICE_HANDLERS } from "./routes/services.ts";
import { packageDigestHandler, rebalanceHandler, SKEIN_HANDLERS } from "./routes/skein.ts";
import { STACK_HANDLERS } from "./routes/stacks.ts";
import { SWARM_HANDLERS } from "./routes/swarm.ts";
import { UNSUPPORTED_HANDLERS } from "./routes/unsupported.ts";
import { SYSTEM_HANDLERS } from "./system.ts";

export type ApiHandlers = Readonly<
  Record<Exclude<RouteName, TaskRouteName | UploadRouteName | ImageRouteName>, ApiHandler>
>;

export function createHandlers(events: EventHub): ApiHandlers {
  return {
    ...CONTAINER_HANDLERS,
    ...SYSTEM_HANDLERS,
    ...SERVICE_HANDLERS,
    ...STACK_HANDLERS,
    ...OBJECT_HANDLERS,
    ...SECRET_HANDLERS,
    ...BUNDLE_HANDLERS,
    ...SWARM_HANDLERS,
    ...CLIENT_HANDLERS,
    ...ALERT_HANDLERS,
    ...NETWORK_HANDLERS,
    ...LOG_HANDLERS,
    ...SKEIN_HANDLERS,
    ...UNSUPPORTED_HANDLERS,
    ...IMAGE_HANDLERS,
    ...BACKUP_HANDLERS,
    ...VOLUME_HANDLERS,
    events: events.handler,
    "skein-rebalance": rebalanceHandler,
    "node-drain": drainHandler,
    "skein-package": packageDigestHandler,
    "skein-audit": auditHandler,
    "skein-live": liveStreamHandler,
  };
}

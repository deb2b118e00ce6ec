/** For tests only: random commands that raise the version, and labels that depend on it. */
import { FEATURES } from "@skein/common/model/features";
import type { Command } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import { drawTrialCommand } from "./random-trials.testing.ts";
import { createService, port, serviceSpec } from "./testing.ts";
import type { ClusterView } from "./view.ts";

/** Not `COMMAND_VERSION`: a test must fail until the makers use what a new version adds. */
const COVERED_VERSION_MAX = FEATURES.typedResults;

const SHARED_PORT = 8080;
const NEWER_LABELS: readonly Readonly<Record<string, string>>[] = [
  { "skein.http.basic-auth": "users", "skein.http.basic-auth.paths": "/admin,/api/*" },
  { "skein.http.buffer-body": "off" },
  { "skein.http.proxy-address": "private" },
  { "skein.lb.policy": "prefer-local" },
  { "skein.lb.allow": "/admin=10.0.0.0/8,2001:db8::/32" },
  { "skein.http.compress": "all" },
];

/** Usually leaves the early versions to the other makers, so that there is state to migrate. */
function raiseVersion(view: ClusterView, draw: Draw): Command {
  const current = view.cluster?.clusterVersion ?? 0;
  const isEarly = current < FEATURES.volumes && draw.a % 4 !== 0;
  if (isEarly || current >= COVERED_VERSION_MAX)
    return drawTrialCommand(view, draw) ?? sharePort(view, draw);
  return { kind: "raise-version", version: draw.flag ? COVERED_VERSION_MAX : current + 1 };
}

/** A service shares a port only if the cluster's version knows all of its ingress labels. */
function sharePort(view: ClusterView, { a, b }: Draw): Command {
  const isShared = view.services
    .list()
    .some(
      ({ ports, removed }) =>
        !removed && ports.some(({ publishedPort }) => publishedPort === SHARED_PORT),
    );
  const name = `app${a}.site${b}`;
  const labels = {
    "skein.http.host": `${name}.example`,
    ...(isShared && NEWER_LABELS[b % NEWER_LABELS.length]),
  };
  return createService(
    `app${a}-${b}`,
    serviceSpec(name, { labels, ports: [port(SHARED_PORT, 1)] }),
  );
}

export const VERSION_MAKERS = [
  raiseVersion,
  raiseVersion,
  raiseVersion,
  sharePort,
  sharePort,
  sharePort,
];

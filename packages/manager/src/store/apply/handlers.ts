/**
 * The table of command handlers, and the only function that runs them.
 *
 * Invariants:
 *   H1. Total: every decodable command gives an outcome in every state, and never throws.
 *   H2. Atomic: a handler writes only to a draft, which its outcome returns. A handler that fails
 *       halfway has written nothing.
 *
 * This file has the core's only `catch`. An exception out of `apply` would recur on every manager
 * at the same log index and on every start, so one bug in a handler would destroy the cluster. It
 * becomes an error instead. That error is deterministic: a handler depends only on the
 * replicated state and the command, so it throws on all replicas or on none, and the message names
 * only the command and the index. Exceptions from outside a handler (tables, snapshot, index order)
 * are not caught, because such a replica must stop.
 */

import type { Command } from "../command.ts";
import {
  type ApplyContext,
  type CommandHandler,
  type CommandOutcome,
  StoreDraft,
} from "../draft.ts";
import { internalApplyError, noClusterError } from "../errors.ts";
import type { StoreView } from "../tables.ts";
import { applyReportVolumes, applyRetireVolume } from "../volumes/commands.ts";
import { applyWriteVolumeSets } from "../volumes/set-commands.ts";
import { applySetAttachments } from "./attachments.ts";
import { applyReportBackup, applyReportOffsite } from "./backups.ts";
import { applyPutBundle, applyRemoveBundle } from "./bundles.ts";
import { applyChangeImages } from "./change-images.ts";
import {
  applyAddClient,
  applyEndRootRotation,
  applyInitCluster,
  applyRaiseCommandVersion,
  applyRemoveClient,
  applySetTrust,
} from "./cluster.ts";
import {
  applyCreateConfig,
  applyCreateSecret,
  applyRemoveConfig,
  applyRemoveSecret,
  applyUpdateConfig,
  applyUpdateSecret,
} from "./configs-secrets.ts";
import { applyEndRelease, applyReportDeployment } from "./deployments.ts";
import { applyHoldService, applyReleaseService } from "./held-changes.ts";
import { applyCreateNetwork, applyPurgeNetwork, applyRemoveNetwork } from "./networks.ts";
import {
  applyAdmitNode,
  applyJoinNode,
  applyRegisterManager,
  applyRemoveNode,
  applySetNodeDescription,
  applySetNodeState,
  applyUnregisterManager,
  applyUpdateNode,
} from "./nodes.ts";
import {
  applyCreateService,
  applyPurgeService,
  applyRemoveService,
  applyReportPrefetch,
  applyReportTrial,
  applyRunJob,
  applySetUpdateStatus,
  applyUpdateService,
} from "./services.ts";
import { applyFillSlots, applyReinstateTasks, applyRemoveSlots } from "./slots.ts";
import { applyWriteStack } from "./stacks.ts";
import {
  applyAllocateTasks,
  applyAssignTasks,
  applyDeleteTasks,
  applyEndTasks,
  applySetDesiredState,
  applySetPendingReasons,
  applyTaskStatusReports,
} from "./tasks.ts";

export type CommandKind = Command["kind"];
export type CommandHandlers = { readonly [K in CommandKind]: CommandHandler<K> };

export const COMMAND_HANDLERS: CommandHandlers = {
  "add-client": applyAddClient,
  "admit-node": applyAdmitNode,
  "allocate-tasks": applyAllocateTasks,
  "assign-tasks": applyAssignTasks,
  "change-images": applyChangeImages,
  "create-config": applyCreateConfig,
  "create-network": applyCreateNetwork,
  "create-secret": applyCreateSecret,
  "create-service": applyCreateService,
  "delete-tasks": applyDeleteTasks,
  "describe-node": applySetNodeDescription,
  "end-release": applyEndRelease,
  "end-root-rotation": applyEndRootRotation,
  "end-tasks": applyEndTasks,
  "explain-tasks": applySetPendingReasons,
  "fill-slots": applyFillSlots,
  "forget-network": applyPurgeNetwork,
  "forget-service": applyPurgeService,
  "hold-service": applyHoldService,
  "init-cluster": applyInitCluster,
  "join-node": applyJoinNode,
  "put-bundle": applyPutBundle,
  "raise-version": applyRaiseCommandVersion,
  "register-manager": applyRegisterManager,
  "reinstate-tasks": applyReinstateTasks,
  "release-service": applyReleaseService,
  "remove-bundle": applyRemoveBundle,
  "remove-client": applyRemoveClient,
  "remove-config": applyRemoveConfig,
  "remove-network": applyRemoveNetwork,
  "remove-node": applyRemoveNode,
  "remove-secret": applyRemoveSecret,
  "remove-service": applyRemoveService,
  "remove-slots": applyRemoveSlots,
  "report-tasks": applyTaskStatusReports,
  "report-volumes": applyReportVolumes,
  "retire-volume": applyRetireVolume,
  "write-volume-sets": applyWriteVolumeSets,
  "report-deployment": applyReportDeployment,
  "report-prefetch": applyReportPrefetch,
  "report-trial": applyReportTrial,
  "run-job": applyRunJob,
  "set-attachments": applySetAttachments,
  "report-backup": applyReportBackup,
  "report-offsite": applyReportOffsite,
  "set-desired": applySetDesiredState,
  "set-node-state": applySetNodeState,
  "set-trust": applySetTrust,
  "set-update-status": applySetUpdateStatus,
  "unregister-manager": applyUnregisterManager,
  "update-config": applyUpdateConfig,
  "update-node": applyUpdateNode,
  "update-secret": applyUpdateSecret,
  "update-service": applyUpdateService,
  "write-stack": applyWriteStack,
};

/** A local record of a handler's exception. It is never part of the replicated state. */
export interface HandlerException {
  readonly command: CommandKind;
  readonly index: number;
  readonly error: unknown;
}

export interface CommandDispatch {
  readonly view: StoreView;
  readonly ctx: ApplyContext;
  readonly handlers: CommandHandlers;
  caught(bug: HandlerException): void;
}

export function dispatchCommand(run: CommandDispatch, command: Command): CommandOutcome {
  if (run.view.cluster === undefined && command.kind !== "init-cluster") return noClusterError();
  // The compiler checks the pairing of kind and handler where the table is defined. A lookup with a
  // union type loses that pairing, hence the cast.
  const handler = run.handlers[command.kind] as CommandHandler<CommandKind>;
  try {
    return handler(new StoreDraft(run.view, run.ctx), command);
  } catch (error) {
    run.caught({ command: command.kind, index: run.ctx.index, error });
    return internalApplyError(command.kind, run.ctx.index);
  }
}

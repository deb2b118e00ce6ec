/**
 * Checks whether this host supports the rootless plane, by trying it in temporary namespaces. A
 * failure names what is missing and the remedy.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import { explainMissingNodeApi } from "@skein/common/preflight/node-apis";
import {
  probeNamespaces,
  probeNetwork,
  probeNetworkTools,
} from "@skein/common/system/preflight/probes";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { loadTcpBinding, NO_TCP_BINDING } from "../../dataplane/shell/sockets/raw-tcp.ts";
import { NetTools } from "../kernel/shell/net-tools.ts";
import { checkNftRules, PROBE_RULES_INPUT } from "../kernel/shell/probe.ts";
import { createInnerNamespaces, type InnerNamespaces } from "./inner-namespaces.ts";

/** Returns undefined if the machine supports the rootless plane. */
export async function checkRootlessPlane(): Promise<string | undefined> {
  if (process.getuid?.() === 0) return "it is for non-root users; as root, use the kernel plane";
  return (await checkInnerNetworkTools()) ?? tryOnce();
}

/** Checks for the programs that an inner network needs. Undefined if all are present. */
export async function checkInnerNetworkTools(): Promise<string | undefined> {
  // A node runs with the Node.js in its memory, and `probeNodeApis` tries the one on the disk.
  if (loadTcpBinding() === undefined) {
    const failure = { name: "raw-sockets", error: NO_TCP_BINDING } as const;
    return formatMachineFault(explainMissingNodeApi(process.versions.node, failure));
  }
  for (const name of ["unshare", "nsenter"]) {
    if (findHostTool(name) === "")
      return `${name} is not installed; install the package util-linux`;
  }
  const fault = probeNetworkTools();
  return fault && formatMachineFault(fault);
}

async function tryOnce(): Promise<string | undefined> {
  const directory = mkdtempSync(join(tmpdir(), "skein-probe-"));
  let namespaces: InnerNamespaces | undefined;
  try {
    const node = { ...PROBE_RULES_INPUT.node, isInner: true } as const;
    namespaces = await createInnerNamespaces(directory, node.id);
    return await checkNftRules(new NetTools(namespaces.access), { ...PROBE_RULES_INPUT, node });
  } catch (error) {
    return `cannot create a user namespace: ${await explainInnerNetworkError(error)}`;
  } finally {
    namespaces?.destroy();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Replaces the error of a network that could not be created with its cause, if that is known. */
export async function explainInnerNetworkError(error: unknown): Promise<string> {
  const fault = probeNamespaces() ?? (await probeNetwork());
  return fault === undefined ? errorMessage(error) : formatMachineFault(fault);
}

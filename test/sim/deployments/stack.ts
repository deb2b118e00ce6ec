/** Plans the simulators' stack as `skein stack deploy` does. */
import { must } from "@skein/common/assert";
import type { SiteEntry } from "@skein/common/model/site";
import { fail } from "@skein/common/result";
import type { YamlTree } from "@skein/compose/tree";
import { planStackDeployment } from "@skein/manager/api/stack/deploy";
import type { StackRequest } from "@skein/manager/api/stack/types";
import type { Command } from "@skein/manager/store/command";
import type { ClusterView } from "@skein/manager/store/view";
import { SHOP_HOST } from "./ingress.ts";

export const STACK = { name: "shop" };

export function describeProgram(role: string, version: number): object {
  return { image: "host", command: [role], environment: { ROLE: role, V: String(version) } };
}

/** The settings of `web` on the production page. */
export function describeWeb(
  version: number,
  replicas: number,
  { policy = "prefer-local", monitor }: { policy?: string; monitor?: string | undefined },
): object {
  const labels = { "skein.domain": `${SHOP_HOST}:3000`, "skein.lb.policy": policy };
  const deploy = {
    replicas,
    update_config: { order: "start-first", ...(monitor && { monitor }) },
    labels,
  };
  return { ...describeProgram("web", version), deploy };
}

export function planDeploy(
  view: ClusterView,
  newId: () => string,
  file: object,
  siteEntries: readonly SiteEntry[],
): Command {
  const compose = file as YamlTree;
  const request = { name: STACK.name, compose, contents: undefined, note: "deployed", siteEntries };
  return must(planRequest(view, newId, request), "a change");
}

/** Undefined if there is nothing to write. */
export function planRequest(
  view: ClusterView,
  newId: () => string,
  request: StackRequest,
): Command | undefined {
  const secrets = { seal: () => fail("unused"), hasValue: () => fail("unused") };
  const plan = planStackDeployment(request, { view, newId, secrets, defaultDirectory: "/" });
  if (!plan.ok) throw new Error(plan.error.message);
  return plan.value.command;
}

/** /nodes, /tasks and /configs. */

import { badRequest } from "@skein/common/api/api-error";
import { isTruthyParameter, parseObjectVersion } from "@skein/common/api/query";
import { formatLabelFault, listLabelFaults } from "@skein/common/model/labels/check";
import { empty, json, jsonList, orThrow, typedJson } from "@skein/common/system/http/reply";
import { nodeName } from "../../../store/node-name.ts";
import { isCurrentManager } from "../../../trust/peer-standing.ts";
import { listRootCertificates } from "../../../trust/root-certificates.ts";
import {
  buildConfigCreate,
  buildConfigUpdate,
  CONFIG_FILTERS,
  filterByNameAndLabel,
} from "../../configs.ts";
import { configToEngine } from "../../engine/config.ts";
import { nodeToEngine } from "../../engine/node.ts";
import { taskToBrief, taskToEngine } from "../../engine/task.ts";
import {
  buildNodeUpdate,
  listNodes,
  NODE_FILTERS,
  validateNodeRemoval,
  validateNoSingletonLease,
} from "../../nodes.ts";
import { resolveConfig, resolveNode, resolveTask } from "../../resolve.ts";
import { buildNodeMessages } from "../../status/node-message.ts";
import { listTasks, TASK_FILTERS } from "../../tasks.ts";
import { checkVolumeLabels } from "../../volumes/node-labels.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, idempotentWrite, linearizable, proposeWrite } from "../handler.ts";
import { getParameter, jsonBody, readFilters } from "../request.ts";
import { validateConfigValue } from "../service-secrets.ts";
import { checkPromotion } from "../workers/check-promotion.ts";

const nodeList = linearizable((backend, request) => {
  const filters = orThrow(readFilters(request, NODE_FILTERS));
  const context = getNodeContext(backend);
  const nodes = orThrow(listNodes(backend.view, filters));
  return jsonList(nodes, (node) => nodeToEngine(node, context));
});

const nodeInspect = linearizable((backend, request) => {
  const node = orThrow(resolveNode(backend.view, request.subject));
  return json(nodeToEngine(node, getNodeContext(backend)));
});

const nodeUpdate = idempotentWrite(
  () => empty(),
  async (backend, request) => {
    const body = orThrow(jsonBody(request));
    const version = orThrow(parseObjectVersion("node", getParameter(request, "version")));
    const node = orThrow(resolveNode(backend.view, request.subject));
    const command = orThrow(buildNodeUpdate(node, body, version, getManagers(backend)));
    const userAgent = request.headers["user-agent"];
    const warnings = orThrow(checkVolumeLabels(node, command, userAgent));

    const isPromotion = command.spec.role === "manager" && !isCurrentManager(node);
    const unchecked = isPromotion ? orThrow(await checkPromotion(backend, node)) : [];
    const operation = `update of node ${nodeName(node)}`;
    const written = await proposeWrite(backend, request, { command, operation });
    if (!written.ok) return written.error;
    const Warnings = listLabelFaults(command.spec.labels, "node")
      .map(formatLabelFault)
      .concat(unchecked, warnings);
    return Warnings.length === 0 ? empty() : json({ Warnings });
  },
);

const nodeRemove = idempotentWrite(
  () => empty(),
  async (backend, request) => {
    const node = orThrow(resolveNode(backend.view, request.subject));
    const error =
      validateNodeRemoval(node, getManagers(backend)) ??
      validateNoSingletonLease(backend.view, node);
    if (error !== undefined) return orThrow(badRequest(error));
    const written = await proposeWrite(backend, request, {
      command: {
        kind: "remove-node",
        nodeId: node.id,
        force: isTruthyParameter(getParameter(request, "force")),
      },
      operation: `removal of node ${nodeName(node)}`,
    });
    return written.ok ? empty() : written.error;
  },
);

const taskList = linearizable((backend, request) => {
  const filters = orThrow(readFilters(request, TASK_FILTERS));
  const render = isTruthyParameter(getParameter(request, "brief")) ? taskToBrief : taskToEngine;
  const tasks = orThrow(listTasks(backend.view, filters));
  return jsonList(tasks, (task) => render(task, backend.view));
});

const taskInspect = linearizable((backend, request) => {
  const task = orThrow(resolveTask(backend.view, request.subject));
  return json(taskToEngine(task, backend.view));
});

const configList = linearizable((backend, request) => {
  const filters = orThrow(readFilters(request, CONFIG_FILTERS));
  return jsonList(filterByNameAndLabel(backend.view.configs.list(), filters), configToEngine);
});

const configInspect = linearizable((backend, request) => {
  const config = orThrow(resolveConfig(backend.view, request.subject));
  return json(configToEngine(config));
});

const configCreate: ApiHandler = async (backend, request) => {
  const body = orThrow(jsonBody(request));
  const command = orThrow(buildConfigCreate(body, backend.newId()));
  const operation = `creation of config ${command.spec.name}`;
  const written = await proposeWrite(backend, request, { command, operation });
  if (!written.ok) return written.error;
  return typedJson<"POST /configs/create">({ ID: written.value.id ?? command.configId }, 201);
};

const configUpdate = idempotentWrite(
  () => empty(),
  async (backend, request) => {
    const body = orThrow(jsonBody(request));
    const version = orThrow(parseObjectVersion("config", getParameter(request, "version")));
    const config = orThrow(resolveConfig(backend.view, request.subject));
    const command = orThrow(buildConfigUpdate(config, body, version));
    if (command.isOther) orThrow(validateConfigValue(backend, command.spec));
    const operation = `update of config ${config.spec.name}`;
    const written = await proposeWrite(backend, request, { command, operation });
    return written.ok ? empty() : written.error;
  },
);

const configRemove = idempotentWrite(
  () => empty(204),
  async (backend, request) => {
    const config = orThrow(resolveConfig(backend.view, request.subject));
    const written = await proposeWrite(backend, request, {
      command: { kind: "remove-config", configId: config.id },
      operation: `removal of config ${config.spec.name}`,
    });
    return written.ok ? empty(204) : written.error;
  },
);

function getManagers(backend: ApiBackend) {
  const { members, reachable } = backend.status();
  const voters = members.filter((member) => member.voter).map((member) => member.nodeId);
  return { voters, reachable };
}

function getNodeContext(backend: ApiBackend) {
  const { leader, reachable } = backend.status();
  const roots = listRootCertificates(backend.view.cluster?.trust);
  return {
    leader: leader?.nodeId,
    reachable,
    roots,
    messages: buildNodeMessages(backend.view.nodes.list()),
  };
}

export const OBJECT_HANDLERS = {
  "node-list": nodeList,
  "node-inspect": nodeInspect,
  "node-update": nodeUpdate,
  "node-dry-run": nodeUpdate,
  "node-remove": nodeRemove,
  "task-list": taskList,
  "task-inspect": taskInspect,
  "config-list": configList,
  "config-inspect": configInspect,
  "config-create": configCreate,
  "config-update": configUpdate,
  "config-remove": configRemove,
} as const;

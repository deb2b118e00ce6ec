/** Every screen of a made-up cluster: healthy and broken, with 3 and with 200 services. */
import type {
  ClusterUsage,
  EndedTask,
  MembershipViews,
  ResourceKind,
  ResourceRow,
} from "@skein/dashboard/details";
import { encodeLogViewLine } from "@skein/dashboard/model/log-lines";
import type { DashboardState, ServiceFlows } from "@skein/dashboard/protocol";
import type { DashboardFixture } from "./fixtures.ts";
import {
  breakScene,
  DAY_MS,
  DIGEST,
  EXIT,
  LAST_RUN,
  mapRows,
  OLD_DIGEST,
  productionScene,
} from "./production-scene.ts";
import { NOW } from "./scene.ts";

const GIB = 2 ** 30;

type Fixtures = Readonly<Record<string, DashboardFixture>>;

function buildUsage({ cluster, nodes, tasks }: DashboardState): ClusterUsage {
  const machines = Object.values(nodes).map(({ id, state }, at) => [
    id,
    state === "down"
      ? { missing: "node is down" }
      : {
          at: NOW,
          build: "0.2.0",
          cpu: { used: 0.2 + ((at * 0.7) % 3), total: 4 },
          memory: { used: (2 + ((at * 2.3) % 12)) * GIB, total: 16 * GIB },
          disk: {
            used: (id === "w2" && cluster.problems.length > 0 ? 152 : 20 + ((at * 17) % 90)) * GIB,
            total: 160 * GIB,
          },
        },
  ]);
  const running = Object.values(tasks)
    .filter(({ state, node = "" }) => state === "running" && nodes[node]?.state !== "down")
    .map(({ id }, at) => [
      id,
      {
        at: NOW,
        diskAt: NOW,
        cores: 0.02 + (at % 7) * 0.04,
        memoryBytes: (90 + (at % 11) * 23) * 2 ** 20,
        diskBytes: 48_000 * (at + 1),
      },
    ]);
  return { at: NOW, machines: Object.fromEntries(machines), tasks: Object.fromEntries(running) };
}

function buildLog(texts: readonly string[]): string {
  const time = (at: number): string => new Date(NOW - (texts.length - at) * 1700).toISOString();
  return texts
    .map((text, at) =>
      encodeLogViewLine({ time: time(at), task: `shop_web.${1 + (at % 3)}`, text }),
    )
    .join("");
}

const CONFIG = {
  image: `shop-app:1.4@${DIGEST}`,
  command: ["node", "server.js", "--title", "The shop"],
  urls: ["https://shop.example/"],
  ports: ["443:3000/tcp"],
  mounts: ["/app/uploads (volume shop_uploads)"],
  networks: ["shop_default"],
  constraints: [],
  limits: ["512 MiB of memory"],
  reservations: [],
  secrets: ["shop_db_password"],
  configs: [],
  labels: [],
  variableCount: 2,
};

const ANSWERS: NonNullable<DashboardFixture["answers"]> = {
  logs: {},
  config: CONFIG,
  variables: ["DATABASE_HOST=db", "NODE_ENV=production"],
  endedTasks: { tasks: [], notes: [] },
  story: {
    steps: ["pending", "starting", "running"].map((state, at) => ({
      id: "t",
      node: "w1",
      state,
      at: NOW - 601_400 + at * 200,
    })),
  },
  webhooks: [],
  drift: { services: [] },
  scale: {
    lines: [],
    changes: [{ path: "Mode.Replicated.Replicas", before: "3", after: "3" }],
    warnings: [],
    digest: "",
  },
  revisions: [3, 2, 1].map((number) => ({
    number,
    at: NOW - (4 - number) * DAY_MS,
    note: "",
    outcome: number === 2 ? "never went live" : "succeeded",
  })),
  versions: {
    versions: [
      {
        version: 1326,
        number: 3,
        since: NOW - 700_000,
        current: true,
        changes: [
          { path: "TaskTemplate.ContainerSpec.Env", summary: "DATABASE_HOST changed" },
          ...["Labels.com.docker.stack.image", "TaskTemplate.ContainerSpec.Image"].map((path) => ({
            path,
            before: `"shop-app:1.3@${OLD_DIGEST}"`,
            after: `"${CONFIG.image}"`,
          })),
        ],
      },
      {
        version: 83,
        number: 2,
        current: false,
        since: NOW - 3 * DAY_MS,
        changes: [{ path: "Mode.Replicated.Replicas", before: "2", after: "3" }],
      },
      { version: 41, number: 1, current: false, since: NOW - 9 * DAY_MS, changes: [] },
    ],
  },
};

function show(
  state: DashboardState,
  path: string,
  rest: Partial<DashboardFixture> = {},
): DashboardFixture {
  const answers = { ...ANSWERS, usage: buildUsage(state), ...rest.answers };
  return {
    messages: [{ kind: "welcome", rights: "full", now: NOW, state }],
    now: NOW,
    path,
    ...rest,
    answers,
  };
}

function isBroken({ cluster }: DashboardState): boolean {
  return cluster.problems.length > 0;
}

function listRuns(state: DashboardState): readonly EndedTask[] {
  return Array.from({ length: 7 }, (_, at) => ({
    id: at === 0 ? "backup.1-task" : `run${at}`,
    name: "backup.1",
    node: "worker-1",
    ...(at === (isBroken(state) ? 0 : 2)
      ? { state: "failed", error: EXIT }
      : { state: "complete" }),
    createdAt: LAST_RUN - at * DAY_MS - 46_000,
    endedAt: LAST_RUN - at * DAY_MS - at * 1000,
  }));
}

const CRASHES = Array.from({ length: 7 }, (_, at) => ({
  id: `crash${at}`,
  name: "shop_web.1",
  node: "worker-1",
  state: "failed",
  error: EXIT,
  endedAt: NOW - 4000 - at * 9000,
}));
const CRASH_LINES = [
  "connecting to the database",
  "Error: getaddrinfo ENOTFOUND database",
  "    at connect (/app/db.js:14:9)",
];
const REQUEST_LINES = Array.from({ length: 40 }, (_, at) =>
  at % 9 === 4
    ? `order ${5200 + at} paid`
    : `GET /products/${(at * 37) % 500} 200 ${3 + (at % 8)} ms`,
);

function listServiceScreens(state: DashboardState): Fixtures {
  const broken = isBroken(state);
  const log = buildLog(broken ? CRASH_LINES : REQUEST_LINES);
  const explain = { lines: [`${broken ? 2 : 3} of 3 running`] };
  const endedTasks = { tasks: broken ? CRASHES : [], notes: [] };
  const failure = { id: "t", at: NOW - 4000, state: "failed", error: EXIT };
  const story = { steps: [...(ANSWERS.story?.steps ?? []), ...(broken ? [failure] : [])] };
  const service = { log, answers: { explain, endedTasks, story } };
  const job = { command: ["pg_dump", "shop"], schedule: "0 3 * * * (UTC)", urls: [], ports: [] };
  return {
    services: show(state, "/services"),
    stack: show(state, "/stack/shop"),
    service: show(state, "/service/shop_web", {
      ...service,
      press: broken ? [] : ["Show 2 variables"],
    }),
    scale: show(state, "/service/shop_web", { ...service, press: ["Scale"] }),
    versions: show(state, "/service/shop_web/versions"),
    logs: show(state, "/service/shop_web/logs", {
      log: buildLog([...REQUEST_LINES, ...(broken ? CRASH_LINES : [])]),
    }),
    job: show(state, "/service/backup", {
      log: buildLog(["pg_dump: error: connection refused"]),
      answers: {
        endedTasks: { tasks: listRuns(state), notes: [] },
        explain: { lines: [`${broken ? "failed" : "completed"} 12 hours ago`] },
        config: { ...CONFIG, ...job, image: `postgres:17@${OLD_DIGEST}` },
      },
    }),
    task: show(state, "/task/shop_web.1", service),
    terminal: show(state, "/task/shop_web.2/terminal", {
      answers: { terminal: {} },
      log: "/app $ ls\r\ndb.js  server.js  uploads\r\n/app $ ",
    }),
  };
}

type ResourceLists = Record<ResourceKind, readonly (Partial<ResourceRow> & { name: string })[]>;

const BACKUPS: ResourceLists["backups"] = [
  { name: "shop_data", nodes: ["worker-2"], bytes: 31 * GIB, state: "ok" },
  {
    name: "shop_web:/data",
    nodes: ["worker-3"],
    bytes: GIB,
    state: "uncovered",
    at: undefined,
    reason:
      "the data in /data is in an anonymous volume, and the next task starts without it; " +
      "copy it out, and mount a named volume there",
  },
];

function listResources(state: DashboardState): ResourceLists {
  const users = Object.keys(state.services).filter((name) => name.includes("_api-"));
  const forEachUser = (row: (name: string, at: number) => Partial<ResourceRow>) =>
    users.map((name, at) => ({ name, usedBy: [name], ...row(name, at) }));
  const forEachStack = (row: (stack: string, at: number) => Partial<ResourceRow>) =>
    [...new Set(users.map((name) => name.replace(/_.*/, "")))].map((stack, at) => ({
      name: stack,
      usedBy: users.filter((name) => name.startsWith(stack)),
      ...row(stack, at),
    }));
  return {
    backups: BACKUPS,
    volumes: [
      { name: "shop_data", nodes: ["worker-2"], bytes: 31 * GIB, usedBy: ["shop_db", "backup"] },
      {
        name: "shop_uploads",
        nodes: ["worker-3"],
        ...(isBroken(state)
          ? { state: "down", condition: "unavailable" as const }
          : { bytes: GIB }),
      },
      ...forEachUser((_, at) => ({ nodes: [`worker-${4 + (at % 17)}`], bytes: at * 2 ** 22 })),
    ],
    images: [
      { name: "shop-app:1.4", id: DIGEST, bytes: 0.2 * GIB },
      { name: "<none>", id: OLD_DIGEST, bytes: 0.1 * GIB, nodes: ["worker-1"], usedBy: [] },
      ...forEachStack((stack, at) => ({
        name: `${stack}-app:1.4`,
        id: DIGEST.replace(":0", `:${at + 1}`),
        bytes: 0.3 * GIB,
      })),
    ],
    networks: [
      { name: "shop_default", type: "overlay", subnets: ["10.1.0.0/24"] },
      ...forEachStack((stack, at) => ({
        name: `${stack}_default`,
        type: "overlay",
        subnets: [`10.1.${at + 1}.0/24`],
      })),
    ],
    secrets: [{ name: "shop_db_password" }, ...forEachStack((stack) => ({ name: `${stack}_key` }))],
    configs: forEachUser((name) => ({ name: `${name}.conf` })),
    certificates: [
      { name: "shop.example", type: "automatic", at: NOW + 61 * DAY_MS },
      ...(isBroken(state)
        ? [
            { name: "www.shop.example", type: "automatic", at: undefined },
            { name: "intranet", type: "manual" },
          ]
        : []),
      ...forEachStack((stack, at) => ({
        name: `${stack}.example`,
        type: "automatic",
        at: NOW + (40 + at) * DAY_MS,
      })),
    ],
  };
}

function listResourceScreens(state: DashboardState): Fixtures {
  const notes = isBroken(state) ? ["Data is missing from worker-3: node is down"] : [];
  return Object.fromEntries(
    Object.entries(listResources(state)).map(([kind, list]) => {
      const rows = list.map((row) => ({
        id: row.name,
        at: NOW - 9 * DAY_MS,
        usedBy: ["shop_web"],
        ...row,
      }));
      const resources = { rows, notes: kind === "volumes" ? notes : [] };
      return [kind, show(state, `/resources/${kind}`, { answers: { resources } })];
    }),
  );
}

function buildViews({ nodes }: DashboardState): MembershipViews {
  const all = Object.values(nodes);
  const row = Object.fromEntries(
    all.map(({ id, state }) => [
      id,
      state === "down" ? { state: "dead" as const } : { state: "alive" as const, rttMs: 1 },
    ]),
  );
  return Object.fromEntries(all.filter(({ state }) => state !== "down").map(({ id }) => [id, row]));
}

function listFlows({ nodes, tasks, rates }: DashboardState): ServiceFlows {
  const entries = Object.values(nodes).filter(
    ({ role, state }) => role === "worker" && state === "ready",
  );
  const serving = Object.values(tasks).filter(
    ({ service, state }) => service === "shop_web" && state === "running",
  );
  const total = rates.at(-1)?.services["shop_web"] ?? { requests: 0, failures: 0 };
  const each = { requests: total.requests / entries.length, failures: 0, waiting: 0 };
  const requests = each.requests / serving.length;
  return {
    at: NOW,
    total,
    services: { shop_web: total },
    nodes: Object.fromEntries(entries.map(({ id }) => [id, each])),
    silent: Object.values(nodes).flatMap(({ id, state }) => (state === "down" ? id : [])),
    flows: entries.flatMap((node) =>
      serving.map(({ id }) => ({ node: node.id, task: id, requests, errors: 0 })),
    ),
  };
}

function listClusterScreens(state: DashboardState): Fixtures {
  const firing = state.cluster.problems.map(({ kind = "", object }) => ({
    kind,
    subject: object.replace(/.* /, ""),
  }));
  const webhooks = [{ name: "team", format: "slack", delayMs: 15_000, firing }];
  const explain = { lines: [isBroken(state) ? "down since 95 s ago" : "ready since 20 min ago"] };
  const local: DashboardState = {
    ...state,
    cluster: { ...state.cluster, name: "default", local: true },
    nodes: mapRows(state.nodes, (node) => ({
      ...node,
      local: node.state === "down" ? "cut" : "running",
    })),
  };
  return {
    cluster: show(state, "/"),
    find: show(state, "/", { press: ["Find"] }),
    nodes: show(state, "/nodes"),
    node: show(state, "/node/worker-3", { answers: { explain } }),
    alerts: show(state, "/alerts", { answers: { webhooks: isBroken(state) ? webhooks : [] } }),
    traffic: show(state, "/traffic/shop_web", {
      answers: { flows: listFlows(state) },
      log: buildLog(REQUEST_LINES.filter((line) => line.startsWith("GET"))),
    }),
    raft: show(state, "/raft"),
    gossip: show(state, "/gossip", { series: [buildViews(state)] }),
    learn: show(local, "/learn/majority"),
  };
}

/** By screen, number of services and condition, as in "nodes-200-broken". */
export const OPERATIONS_FIXTURES: Fixtures = Object.fromEntries(
  [3, 200].flatMap((count) => {
    const healthy = productionScene(count);
    return Object.entries({ healthy, broken: breakScene(healthy) }).flatMap(([condition, state]) =>
      [listClusterScreens, listServiceScreens, listResourceScreens]
        .flatMap((list) => Object.entries(list(state)))
        .map(([screen, fixture]) => [`${screen}-${count}-${condition}`, fixture]),
    );
  }),
);

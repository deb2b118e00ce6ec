// An app with a leader of its own: the oldest replica leads, if a majority of the replicas responds.
// This rule is enough to show a test. It is no consensus: if most replicas are cut off and Skein
// replaces them, both sides have a majority.
import { lookup } from "node:dns/promises";
import { createServer } from "node:http";

const PORT = 3000;
// The wanted number. DNS cannot give it, because each side of a partition lists only its own tasks.
const REPLICAS = Number(process.env.REPLICAS ?? 3);
const { SKEIN_TASK_ID, SKEIN_TASK_SLOT, SKEIN_NODE_NAME, SKEIN_SERVICE_NAME } = process.env;
const self = {
  task: SKEIN_TASK_ID,
  slot: SKEIN_TASK_SLOT,
  node: SKEIN_NODE_NAME,
  since: Date.now(),
};

async function ask({ address }) {
  const signal = AbortSignal.timeout(1000);
  return (await fetch(`http://${address}:${PORT}/self`, { signal })).json();
}

async function view() {
  const peers = await lookup(`tasks.${SKEIN_SERVICE_NAME}`, { all: true }).catch(() => []);
  const answers = await Promise.allSettled(peers.map(ask));
  const members = answers.flatMap((answer) => answer.value ?? []);
  members.sort((a, b) => a.since - b.since || a.task.localeCompare(b.task));
  // A task and its replacement share one vote.
  const votes = new Set(members.map(({ slot }) => slot)).size;
  return { self, leader: votes > REPLICAS / 2 ? members[0] : null, members };
}

createServer(async (request, response) => {
  response.end(JSON.stringify(request.url === "/self" ? self : await view()));
}).listen(PORT, () => console.log(`ready on ${self.node}`));

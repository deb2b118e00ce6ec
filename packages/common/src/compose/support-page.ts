/** Generates docs/reference/compose.md from the tables of supported keys. */
import { DEPLOY_KEYS } from "./deploy-keys.ts";
import type { KeySupport } from "./service-keys.ts";
import { SERVICE_KEYS } from "./service-keys.ts";

const INTRO = `# Compose files

What \`skein stack deploy\` makes of each key of a service. Written by
\`npx tsx scripts/compose-page.ts --write\` from the tables that decide it
(\`service-keys.ts\` and \`deploy-keys.ts\` of \`packages/common/src/compose\`); a test keeps them
in step, and others deploy the keys.

- **yes**: honoured. **limited**: honoured as the note says.
- **ignored**: accepted and reported when you deploy, because a task has it anyway or has no use
  for it.
- **no**: refused with the reason, because the program would run differently from what the file
  asks.

A key that nobody knows is refused with its place and the likely one; \`x-…\` keys are yours.

At the top of a file: \`name\`, \`services\`, \`networks\`, \`configs\`, \`secrets\`, \`include\`,
\`version\` (read, without meaning), \`volumes\` (each node has its own, of the driver
\`local\`). Configs and secrets are of a \`file\`, of an \`environment\` variable, their
\`content\`, or \`external\`; a \`name\` of their own and \`labels\` are honoured, drivers are
refused. A network may have \`enable_ipv6\` and \`internal\`, but for the loopback plane, which has
neither. Its \`ipam\` may have a \`subnet\`, \`gateway\`, \`ip_range\` and \`aux_addresses\`; on the
loopback plane the subnet must be in the upper half of the cluster's pool.
YAML tags \`!reset\` and \`!override\`, anchors, \`<<\` and every form of
\`\${VARIABLE}\` work as the Compose specification says.

## Files, variables, values

- Without \`-c\` the files are those that \`COMPOSE_FILE\` names, or \`compose.yaml\` and its other
  usual names with their override. \`COMPOSE_FILE\` and \`COMPOSE_PROFILES\` count in \`.env\`, too.
- Several files, \`include\`, \`extends\` and the documents of one file merge key by key as in
  Docker Compose.
- UTF-8 and UTF-16 are read, other encodings refused by name.
- \`skein stack config\` shows what would be deployed. It needs no cluster and tells what is wrong
  with keys and values, each with file and line. \`skein stack deploy --plan\` finds the rest, such
  as labels \`skein.…\`, schedules, subnets, images and ports that are taken.
- Mount options for SELinux (\`z\`, \`Z\`, \`selinux\`) and macOS (\`cached\`, \`consistency\`)
  have no effect.

Where Docker Compose means something else:

| Written | Here | Docker Compose |
|---|---|---|
| \`VERSION: 3.10\`, \`MASK: 022\`, \`BIG: 1e3\` | as it is written | 3.1, 18, 1000 |
| \`DEBUG: True\` | True | true |
| \`$2y$05$…\`, \`$apr1$…\`: a password's hash | a text | variables, mostly empty |
| \`replicas: 010\` | 10 | 8 |
| \`KEY= # note\` in a file of variables | empty, with a comment | \`# note\` |
| \`command: a x && b\`, or another shell operator | \`a\` gets all words | \`a\` gets only \`x\` |
| a service named \`a.b\`; a network's \`driver: bridge\` | refused, as in Swarm | taken |
| \`8080-8081:80\` | both ports lead to 80, as in Swarm | one of them |
| the condition \`service_completed_successfully\` | of a job only | of any service |
| an image's own command and directory | \`image: host\` has none: name a \`command\` | taken |
`;

export function composePage(): string {
  const deploy = `## deploy\n\nPaths below \`deploy\` of a service.\n\n${table(DEPLOY_KEYS)}`;
  return `${INTRO}\n## A service\n\n${table(SERVICE_KEYS)}\n${deploy}`;
}

function table(keys: Readonly<Record<string, KeySupport>>): string {
  const rows = Object.entries(keys).map(
    ([key, { support, note }]) => `| \`${key}\` | ${support} | ${note} |`,
  );
  return `| Key | | Note |\n|---|---|---|\n${rows.join("\n")}\n`;
}

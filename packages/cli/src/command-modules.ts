/** Says which module registers which command, so that a run loads only the module that it needs. */
import type { AddCommands } from "./root-command.ts";

const MODULES: readonly (readonly [commands: readonly string[], add: AddCommands])[] = [
  [["up", "down"], async (to) => (await import("./commands/local/up.ts")).addUpAndDownCommands(to)],
  [["env"], async (to) => (await import("./commands/local/env.ts")).addEnvCommand(to)],
  [["status"], async (to) => (await import("./commands/diagnose/status.ts")).addStatusCommand(to)],
  [["top"], async (to) => (await import("./commands/diagnose/top.ts")).addTopCommand(to)],
  [
    ["doctor", "force-new-cluster"],
    async (to) => (await import("./commands/diagnose/doctor.ts")).addDoctorCommands(to),
  ],
  [["alert"], async (to) => (await import("./commands/diagnose/alert.ts")).addAlertCommands(to)],
  [["gossip"], async (to) => (await import("./commands/diagnose/gossip.ts")).addGossipCommand(to)],
  [
    ["dashboard", "learn"],
    async (to) => (await import("./dashboard/command.ts")).addDashboardCommand(to),
  ],
  [["chaos"], async (to) => (await import("./commands/chaos/chaos.ts")).addChaosCommand(to)],
  [["demo"], async (to) => (await import("./commands/local/demo.ts")).addDemoCommand(to)],
  [
    ["service ls", "service ps", "ls", "ps"],
    async (to) => (await import("./commands/service/list.ts")).addServiceListCommands(to),
  ],
  [
    ["service", "scale", "rm", "update", "rollback", "inspect", "run", "restart", "stop"],
    async (to) => (await import("./commands/service/service.ts")).addServiceCommands(to),
  ],
  [["node"], async (to) => (await import("./commands/swarm/node.ts")).addNodeCommands(to)],
  [
    ["network"],
    async (to) => (await import("./commands/resource/network.ts")).addNetworkCommands(to),
  ],
  [["volume"], async (to) => (await import("./commands/resource/volume.ts")).addVolumeCommands(to)],
  [
    ["config"],
    async (to) =>
      (await import("./commands/resource/secret-config.ts")).addSecretOrConfigCommands(
        to,
        "config",
      ),
  ],
  [["bundle"], async (to) => (await import("./commands/image/bundle.ts")).addBundleCommands(to)],
  [["build"], async (to) => (await import("./commands/image/build.ts")).addBuildCommand(to)],
  [["image"], async (to) => (await import("./commands/image/image.ts")).addImageCommands(to)],
  [
    ["login", "logout"],
    async (to) => (await import("./commands/image/login.ts")).addLoginCommands(to),
  ],
  [
    ["stack", "deploy"],
    async (to) => (await import("./commands/stack/stack.ts")).addStackCommands(to),
  ],
  [["import"], async (to) => (await import("./commands/stack/import.ts")).addImportCommand(to)],
  [
    ["secret"],
    async (to) =>
      (await import("./commands/resource/secret-config.ts")).addSecretOrConfigCommands(
        to,
        "secret",
      ),
  ],
  [["swarm"], async (to) => (await import("./commands/swarm/swarm.ts")).addSwarmCommands(to)],
  [
    ["install", "uninstall"],
    async (to) => (await import("./commands/server/install.ts")).addInstallCommands(to),
  ],
  [
    ["join", "leave"],
    async (to) => (await import("./commands/server/join.ts")).addJoinCommands(to),
  ],
  [["upgrade"], async (to) => (await import("./commands/server/upgrade.ts")).addUpgradeCommand(to)],
  [["machine"], async (to) => (await import("./commands/server/machine.ts")).addMachineCommand(to)],
  [["system"], async (to) => (await import("./commands/server/system.ts")).addSystemCommands(to)],
  [["context"], async (to) => (await import("./commands/swarm/context.ts")).addContextCommands(to)],
  [["audit"], async (to) => (await import("./commands/diagnose/audit.ts")).addAuditCommand(to)],
  [["logs"], async (to) => (await import("./commands/service/logs.ts")).addLogsCommand(to)],
  [["exec"], async (to) => (await import("./commands/service/exec.ts")).addExecCommand(to)],
  [
    ["explain", "plan", "timeline", "rebalance"],
    async (to) => (await import("./commands/diagnose/explain.ts")).addExplainCommands(to),
  ],
  [
    ["incident"],
    async (to) => (await import("./commands/diagnose/incident.ts")).addIncidentCommand(to),
  ],
  [["replay"], async (to) => (await import("./replay/command.ts")).addReplayCommand(to)],
  [
    ["kill", "start", "pause", "resume", "partition", "slow", "heal"],
    async (to) => (await import("./commands/local/faults.ts")).addFaultCommands(to),
  ],
  [["load"], async (to) => (await import("./commands/local/load.ts")).addLoadCommand(to)],
  [
    ["backup", "restore"],
    async (to) => (await import("./commands/swarm/backup.ts")).addBackupCommands(to),
  ],
  // Completion walks the whole tree, so its commands select no module.
  [[], async (to) => (await import("./commands/help/completion.ts")).addCompletionCommands(to)],
  [["version"], async (to) => (await import("./commands/help/version.ts")).addVersionCommand(to)],
];

/**
 * `words` are the arguments from the command's name on. Without a known command all modules are
 * needed, for the help or a suggestion.
 */
export function selectCommandModules([
  first = "",
  second,
]: readonly string[]): readonly AddCommands[] {
  const matches = [
    (command: string) => command === `${first} ${second}`,
    (command: string) => command.split(" ")[0] === first,
  ].map((isMatch) => MODULES.filter(([commands]) => commands.some(isMatch)));
  return (matches.find((modules) => modules.length > 0) ?? MODULES).map(([, add]) => add);
}

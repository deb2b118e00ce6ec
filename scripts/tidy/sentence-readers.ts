/**
 * The places that may match a sentence, each with its reason. A place is a file without `packages/`
 * and `src/`, or one top-level declaration in it.
 */

export const READERS_LIST = "scripts/tidy/sentence-readers.ts";

/** What another program prints, or the kernel. */
const OTHER_PROGRAMS = {
  "cli/api/ssh-command.ts readSshSettings": "ssh -G",
  "cli/api/typed-call.ts checkResponse": "valibot",
  "cli/commands/diagnose/incident.ts whyUnreadable": "zlib",
  "cli/commands/help/guesses.ts findHint": "commander",
  "cli/commands/service/advice.ts isBindConflict": "the user's program",
  "cli/commands/service/advice.ts suggestFix": "the user's program, and Node.js",
  "cli/commands/service/last-output.ts pickErrorLine": "the user's program",
  "cli/commands/service/project-build.ts runBuildCommand": "the user's build",
  "cli/dashboard/experiment-file.ts parseExperiment": "valibot",
  "cli/local/replica-ports.ts readDescriptorLimit": "/proc",
  "cli/local/task-traffic.ts hasIpv6": "/proc",
  "cli/local/unix-connections.ts parseUnixConnections": "ss",
  "cli/registry/credential-helper.ts CredentialHelper": "Docker's credential helpers",
  "cli/run-program.ts reportUsage": "commander",
  "cli/stack/project-paths/plan.ts adviseOnReadOnlyPaths": "the user's program",
  "common/preflight/findings.ts explainCrun": "crun, and /etc/os-release",
  "common/preflight/findings.ts explainNetwork": "unshare and ip",
  "common/preflight/firewall.ts findNftChain": "nft",
  "common/proc-net.ts parseTcpCounters": "/proc",
  "common/schema.ts decodeWith": "valibot",
  "common/system/image/registry-errors.ts toConnectionError": "OpenSSL",
  "common/system/preflight/path-probe.ts findInterface": "ip",
  "common/system/preflight/probes.ts probeOverlay": "mount",
  "common/system/process/background.ts countMemoryKills": "/proc",
  "common/system/process/background.ts waitForSuccess": "tar",
  "common/system/process/task-marks.ts findHostsFile": "/proc",
  "common/system/restic/restic-error.ts": "restic",
  "manager/acme/shell/client.ts toProblem": "the certificate authority",
  "worker/api/containers/stats.ts systemNanoseconds": "/proc",
  "worker/api/copy/archive.ts runTar": "tar",
  "worker/builder/archives.ts extractTar": "tar",
  "worker/builder/builder-process.ts runBuilderProcess": "unshare, and Node.js",
  "worker/builder/builder.ts ImageBuilder": "unshare and mount",
  "worker/dataplane/shell/probes/proc-sockets.ts SocketTables": "/proc",
  "worker/engine/bundle-access.ts grantBundleAccess": "setfacl",
  "worker/engine/container/start-failure.ts describeStartFailure": "crun",
  "worker/engine/limits/freezer.ts isGroupFrozen": "cgroup.events",
  "worker/engine/volumes/mounts.ts mount": "mount",
  "worker/engine/volumes/store.ts VolumeStore": "du",
  "worker/images/layer-tools.ts listToolErrors": "tar",
  "worker/images/unpack-layer.ts": "tar",
  "worker/planes/kernel/firewall-check.ts parseForwardCounts": "nft",
  "worker/planes/kernel/tcp-connections.ts parseForwardedClients": "/proc",
  "worker/planes/rootless/host-link.ts addPair": "ip",
  "worker/planes/runtime-files.ts parseRuntimeFiles": "/proc",
  "worker/upgrade/begin-upgrade.ts checkLoads": "Node.js",
  "worker/volume-jobs/copy/copier.ts explain": "the tools of a copy",
};

/** Docker's messages. Skein sends them word for word, because Docker's clients match them too. */
const DOCKER_MESSAGES = {
  "cli/api/client.ts simplifyErrorMessage": "the prefix of gRPC, and docker in a remedy",
  "cli/commands/image/image.ts": "the progress of a load and a pull",
  "cli/commands/service/run.ts findPortOwner": "the service that has a port",
  "cli/commands/shared/requests.ts findRemedy": "the name that is taken",
  "common/system/image/image-api.ts serveImageRoute": "the errors that get no prefix",
  "worker/api/exec/exec.ts markStartFailed": "Docker chooses the exit code by them",
  "worker/engine/container/start-failure.ts getStartFailureExitCode": "the same",
};

/** No sentences, but the syntax of a file, a protocol or a name. */
const FORMATS = {
  "cli/api/ssh-link.ts waitForReply": "the relay's first line",
  "cli/api/ssh-process.ts SshProcess": "the mark of the relay's error among those of ssh",
  "cli/build/node-app.ts": "the scripts in package.json",
  "cli/commands/chaos/page.ts findIngressCause": "an HTTP header",
  "cli/commands/help/version.ts readServerVersion": "the platform's name and version",
  "cli/commands/local/unaffected.ts": "a peer's name that no service can have",
  "cli/commands/server/dial-stdio.ts": "the relay's first line, and the mark of its error",
  "cli/commands/service/read-project.ts": "a project's scripts and source",
  "cli/dashboard/experiment-checks.ts describeCheckResult": "the keywords of an experiment",
  "cli/dashboard/experiment-runner.ts ExperimentRunner": "the same",
  "cli/library/cluster-command.ts ClusterCommandRunner": "the mark of a warning on stderr",
  "cli/stack/missing-files.ts": "a pointer of Git LFS, and .gitmodules",
  "cli/stack/project-paths/site-files.ts isStaticServer": "a script's first line",
  "common/model/template.ts expandServiceLabels": "a template",
  "common/relay/node-address.ts parseNodeAddress": "an address with a relay",
  "common/system/image/registry-session.ts RegistrySession": "an HTTP header",
  "common/trust/guarded-network.ts guardNetwork": "the code before a link's close reason",
  "common/trust/refusal-cause.ts decodeRefusalCode": "the same",
  "dashboard/page/services.tsx BY_STACK": "a group's name that no stack can have",
  "manager/leader/volumes/sets/owner-boot.ts followOwnerBoot": "the parts of a stored key",
  "manager/store/errors.ts invalidCommand": "a field's path",
  "manager/store/volumes/mounts.ts withServiceName": "a template",
  "worker/api/create/request.ts findUnsupportedValue": "a runtime's name",
  "worker/dataplane/http/basic-credentials.ts readBasicCredentials": "an HTTP header",
  "worker/engine/health-check.ts waitForExit": "the line that a helper shell ends with",
  "worker/planes/kernel/rules.ts toIpv6Text": "the rules for nft",
  "worker/planes/kernel/shell/rule-table.ts NftRuleTable": "the same",
};

/**
 * These edit a message of Skein's before it is shown. If its wording changes, the user reads it
 * unedited, and nothing else happens. Add no entry: pass the message's parts instead.
 */
const REWORDINGS = {
  "cli/commands/diagnose/incident-gather.ts describeError": "drops the preamble",
  "cli/commands/help/mistaken-name.ts explainMistakenNames": "drops the general remedy",
  "cli/commands/resource/volume-transfer.ts toTransferError": "drops the preamble",
  "cli/commands/service/last-output.ts fetchLastOutput": "drops the preamble and the remedy",
  "cli/commands/service/last-output.ts formatRemedy": "gives each command a line",
  "cli/commands/service/wait.ts formatPortProblem": "names the flag of skein run",
  "cli/commands/shared/requests.ts formatCallError": "adds no second preamble",
  "cli/commands/stack/deploy.ts withLineNumbers": "adds the file and the line",
  "cli/commands/stack/send-paths.ts fillVolume": "drops another command's remedy",
  "cli/dashboard/learn.ts learn": "adds the cluster's flags to a command",
  "cli/dashboard/log-positions.ts": "drops a notice's preamble, and its repetitions",
  "cli/local/launcher.ts Launcher": "drops the preamble",
  "common/dockerfile/changes.ts applyImageChanges": "drops the line's number",
  "dashboard/model/problems.ts addTitle": "drops what the title says",
  "manager/api/stack/plan-services.ts readReason": "drops the preamble",
  "manager/api/volumes/set-status/problems.ts findOperationIssue": "drops an outdated remedy",
  "worker/agent/write-guard.ts WriteGuard": "names the node",
  "worker/engine/node-failure.ts withFullDiskCause": "replaces a misleading cause",
  "worker/main.ts stop": "drops the preamble",
};

export const SENTENCE_READERS: Readonly<Record<string, string>> = {
  "common/model/message-codes.ts": "translates what older releases stored or send without a code",
  "common/model/command-words.ts hideMisplacedWords": "looks for the user's words, to hide them",
  "manager/leader/link-faults.ts LinkFaultReporter": "does not store the same message twice",
  ...OTHER_PROGRAMS,
  ...DOCKER_MESSAGES,
  ...FORMATS,
  ...REWORDINGS,
};

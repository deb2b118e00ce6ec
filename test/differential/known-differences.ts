/**
 * Every known difference between Docker's answers and Skein's. The test names each fact that is
 * missing here or no longer differs. After an edit, `SKEIN_REWRITE=1` writes the page.
 */
import type { KnownDifference } from "./compare.ts";

const ANY = /./;
const NONE = "";
const USERS = ["subordinate ids", "one id"] as const;

const INSIDE: readonly KnownDifference[] = [
  {
    topic: "`SKEIN_*` variables",
    docker: "None",
    skein: "[Set](environment.md#set-in-tasks) in every container",
    reason: "They identify a task's processes, and tell a program its node and slot",
    facts: {
      "env SKEIN_NODE_*": ANY,
      "env SKEIN_TASK_*": ANY,
      "env SKEIN_SERVICE_NAME": ANY,
      "env SKEIN_HOST": ANY,
      "env SKEIN_DNS": ANY,
      "env SKEIN_*_DIR": ANY,
    },
  },
  {
    topic: "`HOST` and `PORT` in a service",
    docker: "Not set",
    skein:
      "Set unless the image sets them, but [not for most images in a stack]" +
      "(environment.md#set-in-tasks). `skein.listen-env=never` turns that off",
    reason: "Many programs read them to choose where they listen",
    subjects: /^task/,
    facts: { "env HOST": "=0.0.0.0" },
  },
  {
    topic: "Capability `MKNOD`",
    docker: "Granted",
    skein: "Only with `--cap-add`",
    reason: "No device cgroup limits which devices a container may open",
    facts: { "capability MKNOD": NONE },
  },
  {
    topic: "`mknod` of a device",
    docker: "Works for root in the container",
    skein: "Fails",
    reason: "The container lacks `MKNOD`",
    nodes: ["root", "subordinate ids"],
    facts: { "can make a device": "no" },
  },
  {
    topic: "OOM score adjustment",
    docker: "0",
    skein: "500 above the agent's, so 0 under root's systemd unit",
    reason: "[Skein's processes take priority](../operations/requirements.md#priority)",
    isOptional: true,
    facts: { oom_score_adj: /^\d+$/ },
  },
  {
    topic: "`--init`",
    docker: "Mounted at `/sbin/docker-init`",
    skein: "Mounted at `/dev/init`",
    reason: "`/dev` is writable even if the container's root is not",
    subjects: /options$/,
    facts: {
      "mount /sbin/docker-init": NONE,
      "file /sbin": NONE,
      "mount /dev/init": "ro",
      "device /dev/init": ANY,
    },
  },
  {
    topic: "Signals under `--init`",
    docker: "None is blocked",
    skein: "The program may start with SIGTSTP, SIGTTIN and SIGTTOU blocked",
    reason: "The init is the node's `catatonit`, which leaves them so",
    subjects: /options$/,
    isOptional: true,
    facts: { "blocked and ignored signals": /^0+380000 0+$/ },
  },
  {
    topic: "`exec` of a missing program",
    docker: "Exit code 126",
    skein: "127",
    reason: "It follows current Docker",
    facts: { "exec: missing program": "127" },
  },
  {
    topic: "Task whose user does not exist",
    docker: "`failed`, with exit code 128",
    skein: "`rejected`, with the same error",
    reason: "It is found before the start, so a `stop-first` update keeps the old task",
    facts: { "task: unknown user": "rejected, unable to find user" },
  },
];

const NETWORKS: readonly KnownDifference[] = [
  {
    topic: "Interfaces",
    docker: "One for each network, and one for outbound traffic. Each has its subnet's prefix",
    skein: "`eth0` has every address, each as a `/32`",
    reason: "The node routes all packets, also within a network",
    facts: {
      "interface of <*>/32": "eth0",
      "interface of <*>/16": NONE,
      "interface of <*>/24": NONE,
      "/sys/class/net": "eth0 lo",
      "default route": "eth0",
      "mtu eth1": NONE,
      "mtu eth2": NONE,
    },
  },
  {
    topic: "MTU",
    docker: "1,450 on an overlay, else 1,500",
    skein: "32,000",
    reason: "Packets between nodes travel in a TCP stream, which does not limit their size",
    facts: { "mtu eth0": "32000" },
  },
  {
    topic: "Subnet that is not given",
    docker: "`/24` for an overlay and `ingress`, `/16` for a bridge",
    skein: "`/23` for an overlay, `/16` for `ingress`, `/20` for a bridge",
    reason:
      "Skein has its own [address pools](overlay-networks.md#address-space). `--subnet` sets another",
    facts: {
      "inspect *.overlay.IPPrefixLen": "23",
      "inspect *.ingress.IPPrefixLen": "16",
      "inspect *.local.IPPrefixLen": "20",
    },
  },
  {
    topic: "Task without a network",
    docker: "Is on the node's `bridge`",
    skein: "Is on `ingress`",
    reason: "`ingress` holds the first address of every task",
    subjects: /^task, root/,
    facts: {
      "/etc/hosts <short id>": "<address on ingress>",
      "inspect NetworkSettings.Networks.bridge.*": NONE,
      "inspect NetworkSettings.Networks.ingress.IPA*": "<address on ingress>",
      "inspect NetworkSettings.Gateway": NONE,
      "inspect NetworkSettings.IP*": NONE,
    },
  },
  {
    topic: "`resolv.conf` without a user-defined network",
    docker: "The node's servers",
    skein: "`127.0.0.11` and `ndots:0`, as on every network",
    reason: "The node's servers may be on its loopback, and `network connect` needs no new file",
    subjects: /, root$/,
    facts: {
      "/etc/resolv.conf nameserver": "127.0.0.11",
      "/etc/resolv.conf options": "attempts:1 ndots:0",
    },
  },
  {
    topic: "Reverse lookup of a task's address",
    docker: "`SERVICE.SLOT.TASK-ID.NETWORK`",
    skein: "`SLOT.SERVICE.skein.internal`",
    reason: "This name stays when the task is replaced",
    facts: { "dns reverse": /^1\.service-\w+\.skein\.internal$/ },
  },
];

const INSPECT: readonly KnownDifference[] = [
  {
    topic: "`inspect`: `Driver`, `Runtime`",
    docker: "`overlay2`, `runc`",
    skein: "`host`, `skein VERSION`",
    reason: "Skein has no storage drivers or runtimes to choose from",
    facts: { "inspect Driver": "host", "inspect HostConfig.Runtime": /^skein / },
  },
  {
    topic: "`inspect`: `HostsPath`, `HostnamePath`, `ResolvConfPath`, `SandboxID`, `SandboxKey`",
    docker: "The daemon's files and network namespace",
    skein: "Empty",
    reason: "These are private to the node. Use `exec` to read the files",
    facts: {
      "inspect Host*Path": NONE,
      "inspect ResolvConfPath": NONE,
      "inspect NetworkSettings.Sandbox*": NONE,
    },
  },
  {
    topic: "`inspect`: `MaskedPaths`, `ReadonlyPaths`",
    docker: "Listed",
    skein: "Empty, although the paths are masked and read-only",
    reason: "They are the same for every container",
    facts: { "inspect HostConfig.MaskedPaths": NONE, "inspect HostConfig.ReadonlyPaths": NONE },
  },
  {
    topic: "`inspect`: defaults",
    docker: "`NetworkMode` is `default`. Other defaults are empty",
    skein: "`bridge` or `ingress`, restart policy `no`, isolation `default`, check timeout 30 s",
    reason: "It shows the effective values",
    facts: {
      "inspect HostConfig.NetworkMode": /^(bridge|ingress)$/,
      "inspect HostConfig.RestartPolicy.Name": "no",
      "inspect HostConfig.Isolation": "default",
      "inspect Config.Healthcheck.Timeout": "30000000000",
    },
  },
  {
    topic: "`inspect`: a task's `Config.Image`",
    docker: "Has a digest only if a registry gave one",
    skein: "Always has the digest",
    reason: "The cluster stores the image, and every service pins it",
    facts: { "inspect Config.Image": "probe:v1@sha256:<id>" },
  },
  {
    topic: "`inspect`: a task's anonymous volumes",
    docker: "In `Mounts`, with a generated name",
    skein: "Those of the image's `VOLUME` are not listed",
    reason: "They are directories of the task, which no other container can mount",
    subjects: /^task/,
    facts: { "inspect Mounts./data.*": NONE },
  },
  {
    topic: "`inspect`: a volume's `Mode`",
    docker: "`z`",
    skein: "Empty",
    reason: "Skein sets no SELinux labels",
    facts: { "inspect Mounts./volume.Mode": NONE },
  },
  {
    topic: "`inspect`: `Aliases`",
    docker: "Has the short ID and the hostname. A task's lacks the service's aliases",
    skein: "Has the requested aliases. A task's own names are in `DNSNames`",
    reason: "Current Docker also keeps generated names out of `Aliases`",
    facts: { "inspect *.Aliases": /^(|container-alias|task-alias)$/, "inspect *.DNSNames": ANY },
  },
  {
    topic: "`inspect`: `MacAddress`, and `EndpointID` on a bridge or `ingress`",
    docker: "Set",
    skein: "Empty. So is the `NetworkID` of `ingress`",
    reason: "These networks are routed, and have no endpoint objects",
    facts: {
      "inspect *.MacAddress": NONE,
      "inspect NetworkSettings.EndpointID": NONE,
      "inspect *.bridge.EndpointID": NONE,
      "inspect *.local.EndpointID": NONE,
      "inspect *.ingress.EndpointID": NONE,
      "inspect *.ingress.NetworkID": NONE,
    },
  },
  {
    topic: "`inspect`: `IPAMConfig` on a bridge",
    docker: "Set only with `--ip`",
    skein: "Always has the address",
    reason: "A container keeps its address while it is stopped",
    subjects: /^container/,
    facts: { "inspect *.IPAMConfig.IPv4Address": /^<address on (bridge|local)>$/ },
  },
];

const WITHOUT_ROOT: readonly KnownDifference[] = [
  {
    topic: "Owners in a bind mount",
    docker: "The node's",
    skein: "Files of other users, root included, belong to 65534",
    reason: "Those users are not mapped into the container's user namespace",
    nodes: USERS,
    facts: { "file /bound": / 65534:65534$/ },
  },
  {
    topic: "`/dev/null` and the other devices",
    docker: "Device nodes",
    skein: "Bind mounts of the node's",
    reason: "Only root can create a device",
    nodes: USERS,
    facts: Object.fromEntries(
      "full null random tty urandom zero".split(" ").map((name) => [`mount /dev/${name}`, "rw"]),
    ),
  },
  {
    topic: "`net.ipv4.ping_group_range`",
    docker: "Every group",
    skein: "The container's groups",
    reason: "The kernel accepts only groups that are mapped",
    nodes: USERS,
    facts: { "sysctl net.ipv4.ping_group_range": /^(0 65535|0 0|1001 1001)$/ },
  },
  {
    topic: "Owners of files",
    docker: "As in the image, or as a secret's options say",
    skein: "Every file belongs to the container's user, who can read and write it",
    reason: "The container has [one user](images.md#as-an-ordinary-user)",
    nodes: ["one id"],
    facts: {
      "file /*": / (0:0|1000:1001)$/,
      "can read /run/secrets/closed": "yes",
      "can write /etc/hosts": "yes",
      "can write /new": "yes",
    },
  },
  {
    topic: "`chown` and `mknod` without the capability",
    docker: "Fail",
    skein: "Succeed without an effect",
    reason: "Entrypoints call them, and would stop at an error",
    nodes: ["one id"],
    facts: { "can change owners": "yes", "can make a device": "yes" },
  },
  {
    topic: "Supplementary groups",
    docker: "The image's and those of `--group-add`",
    skein: "None",
    reason: "The container has one group",
    nodes: ["one id"],
    facts: { Groups: NONE },
  },
  {
    topic: "`exec --user`",
    docker: "Runs as that user",
    skein: "Runs as the container's user, with its capabilities",
    reason: "The container has one user",
    nodes: ["one id"],
    subjects: /exec as a user$/,
    facts: { Uid: "0 0 0 0", Gid: "0 0 0 0", "capability *": "Prm Eff Bnd" },
  },
];

export const KNOWN_DIFFERENCES = [...INSIDE, ...NETWORKS, ...INSPECT, ...WITHOUT_ROOT];

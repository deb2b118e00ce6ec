/**
 * The support for every service key in the Compose specification and version 3 files. This table
 * decides what is refused and what is reported as ignored, and generates docs/reference/compose.md.
 */

export type KeySupportLevel =
  /** Honoured. */
  | "yes"
  /** Honoured, with the limitation given in the note. */
  | "limited"
  /** Accepted with a warning that names the consequence. Swarm ignores these keys too. */
  | "ignored"
  /** Rejected with a reason: the program would not run as the file specifies. */
  | "no";

export interface ComposeKeySupport {
  readonly support: KeySupportLevel;
  /** The reason or the limit; a `yes` may need none. */
  readonly note: string;
}

const yes = (note = ""): ComposeKeySupport => ({ support: "yes", note });
const limited = (note: string): ComposeKeySupport => ({ support: "limited", note });
const ignored = (note: string): ComposeKeySupport => ({ support: "ignored", note });
const no = (note: string): ComposeKeySupport => ({ support: "no", note });

const UNSET = "services have no such setting, as in Swarm";
const PULLED =
  "a deployment pulls an image that is missing or whose tag has moved; see --resolve-image";
const AS_ROOT = "without an image, only when the node's agent runs as root";
const MOUNTS = "on nodes with mount namespaces";

export const COMPOSE_SERVICE_KEYS: Readonly<Record<string, ComposeKeySupport>> = {
  annotations: ignored("task annotations are not used"),
  attach: ignored("read the output with skein service logs"),
  blkio_config: no("block I/O weights cannot be set"),
  build: limited("built by skein stack deploy; no ssh, additional_contexts or remote context"),
  cap_add: yes(AS_ROOT),
  cap_drop: yes(),
  cgroup: ignored("a container sees only its own cgroup"),
  cgroup_parent: ignored("the node chooses a task's cgroup; use deploy.resources.limits"),
  command: yes("a list, or a string that is split as in a shell"),
  configs: yes(),
  container_name: limited("an alias on the service's networks; tasks keep their own names"),
  cpu_count: no("use deploy.resources.limits.cpus"),
  cpu_percent: no("use deploy.resources.limits.cpus"),
  cpu_period: no("use deploy.resources.limits.cpus"),
  cpu_quota: no("use deploy.resources.limits.cpus"),
  cpu_rt_period: no(UNSET),
  cpu_rt_runtime: no(UNSET),
  cpu_shares: no("use deploy.resources.reservations.cpus"),
  cpus: limited("the same as deploy.resources.limits.cpus"),
  cpuset: no("tasks are not pinned to CPUs"),
  credential_spec: ignored("Windows only"),
  depends_on: yes(
    "service_started orders the first start; the other conditions hold every deployment",
  ),
  deploy: yes("see below"),
  develop: ignored("only docker compose watch reads it"),
  device_cgroup_rules: no(UNSET),
  devices: ignored("a container gets a device only by a bind mount below /dev"),
  dns: yes(MOUNTS),
  dns_opt: yes(MOUNTS),
  dns_search: yes(MOUNTS),
  domainname: ignored("the task has no domain name; put it into hostname"),
  entrypoint: yes("as command; an empty one removes the image's and needs a command"),
  env_file: yes("read by the CLI; required: false is supported"),
  environment: yes("a map or a list; a name without a value is taken from your environment"),
  expose: ignored("every port of a task can be reached within its networks"),
  extends: yes("a service in this or another file"),
  external_links: ignored("only services on a shared network resolve, by their own names"),
  extra_hosts: yes(`${MOUNTS}; the address may be host-gateway`),
  gpus: no("use generic resources and a constraint"),
  group_add: yes(AS_ROOT),
  healthcheck: yes(),
  hostname: yes("a container's host name; a program without an image gets it as HOSTNAME"),
  image: limited("pulled if it is missing, or `host` for a program installed on the node"),
  init: limited("with an image, if the node has catatonit or tini; otherwise not needed"),
  ipc: ignored("a container shares no memory with its node or other containers"),
  isolation: ignored("Windows only"),
  label_file: yes("read by the CLI"),
  labels: yes("container labels; service labels go under deploy"),
  links: limited("an alias on the networks that both services are on; it sets no start order"),
  logging: limited("drivers json-file, local, none and syslog; the option tag is accepted"),
  mac_address: ignored("the node chooses a task's MAC address"),
  mem_limit: limited("the same as deploy.resources.limits.memory"),
  mem_reservation: limited("the same as deploy.resources.reservations.memory"),
  mem_swappiness: no(UNSET),
  memswap_limit: no(UNSET),
  models: no("there are no model runners"),
  network_mode: limited("`host`, for a new service without networks and ports"),
  networks: limited("with aliases; no fixed address, such as ipv4_address, and no driver_opts"),
  oom_kill_disable: no(UNSET),
  oom_score_adj: yes(),
  pid: ignored("a container sees only its own processes"),
  pids_limit: limited("the same as deploy.resources.limits.pids"),
  platform: ignored("tasks are scheduled on nodes that match the image's platform"),
  ports: limited("with ranges; a host address must be a loopback address, such as 127.0.0.1"),
  post_start: no("run it as part of the command"),
  pre_start: no("use a job and depends_on with service_completed_successfully"),
  pre_stop: no("handle the stop signal"),
  privileged: ignored("the task gets no further capabilities or devices; use cap_add"),
  profiles: yes(),
  provider: no("specific to docker compose"),
  pull_policy: ignored(PULLED),
  pull_refresh_after: ignored(PULLED),
  read_only: yes(MOUNTS),
  restart: limited(
    "no, on-failure[:N], always, unless-stopped; deploy.restart_policy takes precedence. Default: on-failure without deploy, else always",
  ),
  runtime: no("images are run by crun"),
  scale: limited("the same as deploy.replicas"),
  secrets: yes(),
  security_opt: limited(
    "no-new-privileges, seccomp=unconfined, apparmor=unconfined and label=disable; no profiles",
  ),
  shm_size: yes(MOUNTS),
  stdin_open: yes("use docker attach to send input"),
  stop_grace_period: yes(),
  stop_signal: yes(),
  storage_opt: no(UNSET),
  sysctls: limited(
    "message queue and shared memory parameters; network parameters if the task has its own network",
  ),
  tmpfs: limited(`${MOUNTS}; options size, mode, ro, exec, uid and gid, others cause a warning`),
  tty: yes("if the node has `script` from util-linux"),
  ulimits: limited("as, core, cpu, data, fsize, memlock, nofile, stack"),
  use_api_socket: no("mount /var/run/docker.sock, which gives the task its node's API"),
  user: yes(AS_ROOT),
  userns_mode: ignored("a task's user namespace depends on the user that its node runs as"),
  uts: no(UNSET),
  volumes: limited(`${MOUNTS}; no shared propagation; the source of type image must be a bundle`),
  volumes_from: no("mount the same volume in both services"),
  working_dir: yes("defaults to the image's, or for `host` to the directory of the Compose file"),
};

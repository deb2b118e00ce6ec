/**
 * A server with root's installation, and sshd on its loopback address. It has users, groups and
 * sudoers of its own. The client runs there too.
 */
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { BridgedHosts } from "../hosts/network.ts";
import { Server } from "../support/server.ts";

export const PASSWORD = "open sesame";
export const RELAY = "/usr/local/bin/skein system dial-stdio";
/** The default, sntrup761, takes more CPU time than the command that a login runs. */
export const KEY_EXCHANGE = "KexAlgorithms=curve25519-sha256";

/** Each is a port of sshd, and a host in the client's configuration. */
const PORTS = {
  open: "",
  closed: "AllowTcpForwarding no",
  old: "SetEnv HOME=/run PATH=/run/old:/usr/bin:/bin",
  "old-closed": "SetEnv HOME=/run PATH=/run/old:/usr/bin:/bin\nAllowTcpForwarding no",
  "no-node": "SetEnv HOME=/run PATH=/run/no-node:/usr/bin:/bin\nAllowTcpForwarding no",
  noisy: "SetEnv HOME=/run/noisy\nBanner /run/banner",
};
/** Each is a key with these options, and a host in the client's configuration. */
const KEYS = {
  restricted: "restrict",
  forced: `restrict,command="${RELAY}"`,
  "forced-docker": 'restrict,command="docker system dial-stdio"',
  "forced-silent": 'command="sleep 600"',
};
const CLIENT_OPTIONS = {
  cleared: "ClearAllForwardings yes",
  jump: "ProxyJump open",
  shared: "ControlMaster auto\nControlPath /run/control\nControlPersist 60",
  terminal: "RequestTTY force\nRemoteCommand tmux",
  "forward-only": "SessionType none",
  password: "PubkeyAuthentication no\nPort 2201",
  unknown: "UserKnownHostsFile /run/unknown_hosts\nStrictHostKeyChecking ask",
  "sign-in": "ProxyCommand /run/sign-in",
  refused: "Port 2299",
};

const SSHD_CONFIG = `ListenAddress 127.0.0.1
HostKey /run/keys/default
AuthorizedKeysFile /run/authorized_keys
${KEY_EXCHANGE}
PidFile none
StrictModes no
UsePAM no
PermitRootLogin yes
MaxSessions 1
SetEnv HOME=/run
${Object.keys(PORTS)
  .map((_, at) => `Port ${2200 + at}\n`)
  .join("")}${Object.values(PORTS)
  .map((options, at) => `Match LocalPort ${2200 + at}\n${options}\n`)
  .join("")}`;
const SSH_CONFIG = [
  ...Object.keys(PORTS).map((name, at) => `Host ${name}\nPort ${2200 + at}`),
  ...Object.keys(KEYS).map((name) => `Host ${name}\nIdentityFile /run/keys/${name}`),
  ...Object.entries(CLIENT_OPTIONS).map(([name, options]) => `Host ${name}\n${options}`),
  `Host * !${Object.keys(KEYS).join(" !")}\nIdentityFile /run/keys/default`,
  "Host *\nHostName 127.0.0.1\nPort 2200\nHostKeyAlias server\nIdentitiesOnly yes",
  "UserKnownHostsFile /run/known_hosts",
].join("\n");

/** The two programs called skein fail as a release up to 0.2.0 does, and as one without Node.js. */
const FILES = {
  "/run/sshd_config": SSHD_CONFIG,
  "/etc/ssh/ssh_config": SSH_CONFIG,
  "/run/banner": "Authorized use only",
  "/run/noisy/.bashrc": "echo Welcome; printf 'no line end'",
  "/run/old/skein": `#!/bin/sh\necho "Cannot run skein: unknown command 'system'" >&2; exit 2`,
  "/run/no-node/skein": "#!/usr/bin/env no-node",
  "/run/askpass": `#!/bin/sh\necho "$1" >>/run/prompts; echo ${PASSWORD}`,
  "/run/sign-in": `#!/bin/sh
echo "Sign in at https://login.example/" >&2
until [ -e /run/signed-in ]; do sleep 0.1; done
exec ssh -W 127.0.0.1:2200 open`,
};

const SET_UP = `mkdir -p /run/sshd /run/keys /run/old /run/no-node /run/noisy
${Object.entries(FILES)
  .map(([path, text]) => `cat >${path} <<'END'\n${text}\nEND\nchmod 755 ${path}`)
  .join("\n")}
add_key() {
  ssh-keygen -qN '' -t ed25519 -f /run/keys/$1
  echo "$2 $(cat /run/keys/$1.pub)" >>/run/authorized_keys
}
add_key default ""
${Object.entries(KEYS)
  .map(([name, options]) => `add_key ${name} '${options}'`)
  .join("\n")}
echo "server $(cat /run/keys/default.pub)" >/run/known_hosts
cat >/etc/passwd <<END
root:x:0:0::/run:/bin/bash
sshd:x:2005:65534::/run/sshd:/bin/false
member:x:2001:2001::/run:/bin/sh
deploy:x:2002:2002::/run:/bin/sh
guest:x:2003:2003::/run:/bin/sh
tunnel:x:2004:2004::/run:/usr/sbin/nologin
END
hash=$(openssl passwd -6 '${PASSWORD}')
cut -d: -f1 /etc/passwd | sed "s|$|:$hash:20000::::::|" >/etc/shadow
printf 'root:x:0:\\nskein:x:2000:member,tunnel\\n' >/etc/group
echo "127.0.0.1 localhost server" >/etc/hosts
printf 'deploy ALL=(root) NOPASSWD: ${RELAY}\\nguest ALL=(root) ALL\\n' >/etc/sudoers
chmod 440 /etc/sudoers
/usr/sbin/sshd -f /run/sshd_config -E /run/sshd.log
${findPackageRoot()}/packages/cli/bin/skein install`;

export interface SshResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
  /** The number of authentications that sshd accepted meanwhile. */
  readonly logins: number;
}

export class SshServer {
  readonly #hosts = new BridgedHosts(1);
  #server: Server | undefined;

  get server(): Server {
    this.#server ??= new Server("server", this.#hosts, 1);
    return this.#server;
  }

  async start(): Promise<void> {
    await this.#hosts.make();
    await this.server.sh(SET_UP);
    await this.server.sh("skein swarm init --advertise-addr 127.0.0.1 --api-port 2376");
  }

  /** Runs a command line without a terminal. */
  async run(line: string): Promise<SshResult> {
    const count = "$(grep -c Accepted /run/sshd.log || true)";
    const text = await this.server.sh(`before=${count}; code=0; cd /run; export TMPDIR=/run
      setsid -w sh -e >out 2>err <<'END' || code=$?\n{ ${line}\n} </dev/null\nEND
      printf '%s\\0' $code $((${count} - before)); cat out; printf '\\0'; cat err`);
    const [code, logins, out = "", err = ""] = text.split("\0");
    return { code: Number(code), logins: Number(logins), out, err };
  }

  async remove(): Promise<void> {
    await this.#server?.remove();
    await this.#hosts.remove();
  }
}

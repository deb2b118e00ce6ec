/** One node that builds from small directories, with busybox as its base image. */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { LocalCluster } from "../../support/local-cluster.ts";

const BASE = `FROM scratch
COPY busybox /bin/
RUN ["/bin/busybox", "sh", "-c", "/bin/busybox --install -s /bin && mkdir -m 1777 /tmp"]
COPY <<passwd <<group /etc/
root:x:0:0::/root:/bin/sh
app:x:1000:1001::/home/app:/bin/sh
passwd
root:x:0:
app:x:1001:
group
CMD ["sh"]
`;

/** Returns the name of a required package that is missing, if any. */
export function checkBuildSupport(): string | undefined {
  if (findHostTool("crun") === "") return "crun";
  const busybox = findHostTool("busybox");
  return busybox === "" || spawnSync("ldd", [busybox]).status === 0 ? "busybox-static" : undefined;
}

export class BuildBench {
  readonly cluster: LocalCluster;
  readonly #root = fs.mkdtempSync(join(tmpdir(), "skein-contexts-"));

  /** `nameServer` replaces the servers in the node's resolv.conf, which needs root. */
  constructor(uid?: number, nameServer?: string) {
    const inside = nameServer === undefined ? [] : this.#replaceResolvConf(nameServer);
    this.cluster = new LocalCluster("build", uid, inside);
    fs.chmodSync(this.#root, 0o755);
  }

  #replaceResolvConf(nameServer: string): readonly string[] {
    const file = join(this.#root, "resolv.conf");
    fs.writeFileSync(file, `nameserver ${nameServer}\n`, { mode: 0o644 });
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
    return ["unshare", "--mount", "sh", "-c", script, file];
  }

  /** Starts the cluster and builds the image `base`. */
  async up(workers = 0, managers = 1): Promise<void> {
    await this.cluster.up(managers, workers);
    const context = this.context({ Dockerfile: BASE });
    fs.copyFileSync(findHostTool("busybox"), join(context, "busybox"));
    await this.build(context, "-t", "base");
  }

  async down(): Promise<void> {
    await this.cluster.down();
    fs.rmSync(this.#root, { recursive: true });
  }

  /** Writes files, into a new directory unless one is given. */
  context(
    files: Readonly<Record<string, string>>,
    directory = fs.mkdtempSync(`${this.#root}/app`),
  ): string {
    fs.chmodSync(directory, 0o755);
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(directory, name)), { recursive: true });
      fs.writeFileSync(join(directory, name), text);
    }
    return directory;
  }

  /** Returns the image's id and the lines that the build steps printed. */
  async build(directory: string, ...flags: readonly string[]) {
    const { code, out, err } = await this.cluster.attempt("build", ...flags, directory);
    expect(code, err).to.equal(0);
    const printed = err
      .split("\n")
      .filter((line) => !/^(Building|Step| --->|Successfully|$)/.test(line));
    return { image: out.trim(), printed };
  }
}

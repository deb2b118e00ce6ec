/** A Debian machine in QEMU, with one processor. Its disk is made once and kept. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const {
  SKEIN_GUEST_DIR = "/var/cache/skein-guest",
  SKEIN_GUEST_ARCH = "amd64",
  SKEIN_GUEST_SUITE = SKEIN_GUEST_ARCH === "arm64" ? "trixie" : "bookworm",
  SKEIN_GUEST_ACCEL = "tcg",
} = process.env;
const SUITE_DIRECTORY = join(SKEIN_GUEST_DIR, SKEIN_GUEST_SUITE);
const DIRECTORY = join(SUITE_DIRECTORY, SKEIN_GUEST_ARCH);
const MAKE_DISK = fileURLToPath(new URL("make-disk.sh", import.meta.url));

/** The Cortex-A72 of a Raspberry Pi 4 has no pointer authentication, which is slow to emulate. */
const [QEMU, CONSOLE] =
  SKEIN_GUEST_ARCH === "arm64"
    ? [["qemu-system-aarch64", "-machine", "virt", "-cpu", "cortex-a72"], "ttyAMA0"]
    : [["qemu-system-x86_64"], "ttyS0"];

/** Hardening that only costs time here. With fixed addresses QEMU reuses more translated code. */
const CHEAP_KERNEL = "mitigations=off init_on_alloc=0 norandmaps";

const MACHINE = [
  ["-nodefaults", "-display", "none", "-snapshot"],
  ["-accel", SKEIN_GUEST_ACCEL, "-smp", "1", "-m", "2G"],
  // Under emulation the clock counts instructions, so a slow host cannot trigger timeouts.
  SKEIN_GUEST_ACCEL === "tcg" ? ["-icount", "shift=0"] : [],
  ["-kernel", "kernel", "-initrd", "initrd"],
  ["-append", `console=${CONSOLE} net.ifnames=0 ${CHEAP_KERNEL}`],
  ["-drive", "file=disk,format=raw,if=virtio", "-drive", "file=files.tar,format=raw,if=virtio"],
  ["-serial", "file:console.log", "-chardev", "stdio,id=shell"],
  ["-device", "virtio-serial-pci", "-device", "virtserialport,chardev=shell"],
].flat();

/** A tap device, and the command prefix that enters its network namespace. */
export interface GuestNetwork {
  readonly tap: string;
  readonly inside: readonly string[];
}

export class Guest {
  #qemu: ChildProcessWithoutNullStreams | undefined;
  #lines: AsyncIterator<string> | undefined;

  /** Boots the guest with `files` in /srv. Debian 13 has its own Node.js, and 12 gets this one. */
  async boot(files: Readonly<Record<string, Buffer>>, network?: GuestNetwork): Promise<void> {
    const disk = [SUITE_DIRECTORY, SKEIN_GUEST_SUITE, SKEIN_GUEST_ARCH];
    execFileSync("sh", [MAKE_DISK, ...disk], { stdio: "inherit" });
    const needsNode = SKEIN_GUEST_SUITE === "bookworm";
    const all = needsNode ? { ...files, node: readFileSync(process.execPath) } : files;
    for (const [name, bytes] of Object.entries(all)) writeFileSync(join(DIRECTORY, name), bytes);
    const input = Object.keys(all).join("\n");
    execFileSync("tar", ["cf", "files.tar", "--files-from=-"], { cwd: DIRECTORY, input });
    const tap = `tap,id=net,ifname=${network?.tap},script=no,downscript=no`;
    const card = network ? ["-netdev", tap, "-device", "virtio-net-pci,netdev=net,romfile="] : [];
    const [command = "", ...args] = [...(network?.inside ?? []), ...QEMU, ...MACHINE, ...card];
    this.#qemu = spawn(command, args, { cwd: DIRECTORY });
    this.#qemu.stderr.pipe(process.stderr);
    this.#lines = createInterface(this.#qemu.stdout)[Symbol.asyncIterator]();
    await this.#await(/booted$/);
    await this.run("tar xf /dev/vdb -C /srv");
    if (needsNode) await this.run("install /srv/node /usr/local/bin");
  }

  /** Repeats the command until it succeeds, for a minute of pauses. */
  eventually(command: string): Promise<string> {
    const wait = `for i in $(seq 60); do said=$({ ${command}; } 2>&1) && break; sleep 1; done`;
    return this.run(`${wait}\necho "$said"; [ $i != 60 ]`);
  }

  /** Prints the end of the journal after each failed test of the current suite. */
  explainFailures(): void {
    const readJournal = () => this.run("journalctl -b -n 40 -o cat");
    afterEach(async function () {
      if (this.currentTest?.state !== "failed") return;
      console.log(this.currentTest.err?.message, await readJournal());
    });
  }

  /** Runs a script as root, and throws with its output when a command fails. */
  async run(script: string): Promise<string> {
    this.#send(script);
    const [status, encoded = ""] = (await this.#await(/^\d+ /)).split(" ");
    const output = Buffer.from(encoded, "base64").toString().trim();
    if (status !== "0") throw new Error(`${script}\nended with ${status}: ${output}`);
    return output;
  }

  async reboot(script = "systemctl reboot"): Promise<void> {
    this.#send(script);
    await this.#await(/booted$/);
  }

  async switchOff(): Promise<void> {
    if (this.#qemu?.kill("SIGKILL") === true) await once(this.#qemu, "exit");
  }

  #send(script: string): void {
    this.#qemu?.stdin.write(`${Buffer.from(script).toString("base64")}\n`);
  }

  async #await(wanted: RegExp): Promise<string> {
    for (;;) {
      const line = await this.#lines?.next();
      if (line?.done !== false) throw new Error(`QEMU ended: see ${DIRECTORY}/console.log`);
      if (wanted.test(line.value)) return line.value;
    }
  }
}

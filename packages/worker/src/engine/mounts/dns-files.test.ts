import { containerId } from "@skein/common/api/container";
import { networkId, taskId } from "@skein/common/ids";
import { expect } from "chai";
import type { RunSpec } from "../engine.ts";
import { buildResolvConf, planDnsFiles } from "./dns-files.ts";

const NODE = "# by hand\nnameserver 192.0.2.1\nsearch example.org\noptions edns0\n";
const NONE = { servers: [], search: [], options: [] };
const IMAGE = { bundles: "/", command: [], args: [], hasOwnSignal: true };
const OWN_NETWORK = { image: IMAGE, networkNamespace: "/run/netns/t1", hostAddress: "10.65.0.5" };

const TASK = { taskId: taskId("t1"), name: "", argv: [], env: {}, stopSignal: "", stopGraceMs: 0 };

function files(more: Partial<RunSpec>): Readonly<Record<string, string>> {
  const spec = { ...TASK, ...more };
  const planned = planDnsFiles(spec, { hosts: "127.0.0.1 localhost db\n", resolvConf: NODE });
  return Object.fromEntries(planned.map(({ target, text }) => [target, text]));
}

describe("a container's name files", () => {
  const short = containerId(taskId("t1")).slice(0, 12);

  it("name it by its short id, and hold nothing of the node's hosts", () => {
    const { "/etc/hosts": hosts, "/etc/hostname": hostname } = files(OWN_NETWORK);
    expect(hostname).to.equal(`${short}\n`);
    expect(hosts).to.match(/^127.0.0.1\tlocalhost\n::1\t/);
    expect(hosts).to.include(`\n10.65.0.5\t${short}\n`).and.not.include("db\n");
  });

  it("give its hostname an address on each network, after the extra hosts", () => {
    const networks = ["10.65.128.3", "10.65.130.3"].map((address) => {
      return { networkId: networkId(address), address };
    });
    const image = { ...IMAGE, hostname: "a.example" };
    const hosts = files({ ...OWN_NETWORK, image, networks, hosts: ["10.0.0.1 db"] })["/etc/hosts"];
    expect(hosts?.split("\n").slice(-4, -1)).to.deep.equal([
      "10.0.0.1\tdb",
      "10.65.128.3\ta.example a",
      "10.65.130.3\ta.example a",
    ]);
  });

  it("name only 127.0.0.11 as the server, also with --dns", () => {
    const names = { ...NONE, servers: ["9.9.9.9"] };
    const expected = "nameserver 127.0.0.11\nsearch example.org\noptions edns0 ndots:0\n";
    expect(files(OWN_NETWORK)["/etc/resolv.conf"]).to.equal(expected);
    expect(files({ ...OWN_NETWORK, names })["/etc/resolv.conf"]).to.equal(expected);
  });

  it("are read-only in a read-only container", () => {
    const spec = { ...TASK, ...OWN_NETWORK, readOnly: true } as const;
    const planned = planDnsFiles(spec, { hosts: "", resolvConf: "" });
    expect(planned.map(({ readOnly }) => readOnly)).to.deep.equal([true, true, true]);
  });

  it("give host-gateway the address that reaches the machine from its network", () => {
    const hosts = ["host-gateway machine"];
    const read = (more: Partial<RunSpec>) => files({ hosts, ...more })["/etc/hosts"];
    expect(read(OWN_NETWORK)).to.include("169.254.254.254\tmachine\n");
    expect(read({ ...OWN_NETWORK, hostGateway: "169.254.1.4" })).to.include("169.254.1.4\tmachine");
    expect(read({})).to.include("127.0.0.1 machine\n");
  });

  it("are the node's in the node's network", () => {
    expect(files({ image: IMAGE })["/etc/hosts"]).to.equal("127.0.0.1 localhost db\n");
  });
});

describe("hosts and resolv.conf", () => {
  it("put the task's hosts before the node's", () => {
    expect(files({})).to.deep.equal({});
    expect(files({ hosts: ["10.0.0.1 db", "::1 six"] })).to.deep.equal({
      "/etc/hosts": "10.0.0.1 db\n::1 six\n127.0.0.1 localhost db\n",
    });
  });

  it("list the node's DNS server before the machine's, unless the task names servers", () => {
    const rest = "search example.org\noptions edns0\n";
    expect(buildResolvConf(NODE)).to.equal(`nameserver 192.0.2.1\n${rest}`);
    const both = "nameserver 127.0.1.1\nnameserver 192.0.2.1\n";
    expect(buildResolvConf(NODE, undefined, "127.0.1.1")).to.equal(`${both}${rest}`);
    const requested = { ...NONE, servers: ["9.9.9.9"] };
    expect(buildResolvConf(NODE, requested, "127.0.1.1")).to.equal(`nameserver 9.9.9.9\n${rest}`);
  });

  it("replace search domains and options; a dot means no domains", () => {
    const names = { ...NONE, search: ["a.test", "b.test"], options: ["ndots:0"] };
    const server = "nameserver 192.0.2.1\n";
    expect(buildResolvConf(NODE, names)).to.equal(
      `${server}search a.test b.test\noptions ndots:0\n`,
    );
    expect(buildResolvConf(NODE, { ...NONE, search: ["."] })).to.equal(`${server}options edns0\n`);
  });
});

import { expect } from "chai";
import fc from "fast-check";
import * as v from "valibot";
import { findMachineFault, IMAGE_CHECKS, machineFaultSchema } from "../model/machine-fault.ts";
import {
  explainCgroups,
  explainClock,
  explainCrun,
  explainLowPorts,
  explainMissingPrograms,
  explainNamespaces,
  explainNetwork,
  explainOverlay,
  explainSecurityModule,
  explainSubordinateIds,
} from "./findings.ts";
import {
  explainFirewall,
  explainTaskTraffic,
  explainUnreachable,
  type Firewall,
  parseNftFirewall,
} from "./firewall.ts";
import { HOST_SYSCTLS, type HostFacts, parseOsRelease, suggestInstall } from "./host.ts";

const RELEASES = {
  debian: 'VERSION_ID="12"\nID=debian\n',
  jammy: 'VERSION_ID="22.04"\nID=ubuntu\nID_LIKE=debian\n',
  noble: 'VERSION_ID="24.04"\nID=ubuntu\nID_LIKE=debian\n',
  raspbian: 'VERSION_ID="12"\nID=raspbian\nID_LIKE=debian\n',
  fedora: "ID=fedora\nVERSION_ID=41\n",
  rocky: 'ID="rocky"\nID_LIKE="rhel centos fedora"\n',
  arch: "ID=arch\n",
  unknown: "ID=constructor\n",
};
const WSL = { kernel: "5.15.167.4-microsoft-standard-WSL2" };

function host(release: keyof typeof RELEASES, more: Partial<HostFacts> = {}): HostFacts {
  return {
    distribution: parseOsRelease(RELEASES[release]),
    ...{ kernel: "6.8.0-45-generic", architecture: "x64", uid: 1000, user: "ann" },
    ...{ hasSystemd: true, isContainer: false, isSelinuxEnforcing: false, sysctls: {} },
    ...more,
  };
}

describe("preflight: missing programs", () => {
  const remedy = (facts: HostFacts) =>
    explainMissingPrograms(facts, "nftables", ["ip", "nft"]).remedy;

  it("are installed with the distribution's command and package names", () => {
    expect(remedy(host("raspbian"))).to.equal("Run: sudo apt install iproute2 nftables");
    expect(remedy(host("noble", { uid: 0 }))).to.equal("Run: apt install iproute2 nftables");
    expect(remedy(host("fedora"))).to.equal("Run: sudo dnf install iproute nftables");
    expect(remedy(host("rocky"))).to.equal("Run: sudo dnf install iproute nftables");
    expect(remedy(host("arch"))).to.equal("Run: sudo pacman -S iproute2 nftables");
    expect(remedy(host("unknown"))).to.match(/^Install ip and nft with/);
    expect(suggestInstall(host("noble"), ["conntrack"])).to.match(/apt install conntrack$/);
    expect(suggestInstall(host("fedora"), ["conntrack"])).to.match(/dnf install conntrack-tools$/);
  });
});

describe("preflight: namespaces", () => {
  const explain = (more: Partial<HostFacts>) => explainNamespaces(host("noble", more), "denied");

  it("name the setting that restricts them", () => {
    const { problem, remedy } = explain({ sysctls: { [HOST_SYSCTLS.appArmor]: "1" } });
    expect(problem).to.equal("user namespaces are restricted by AppArmor");
    expect(remedy).to.include(
      "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 | sudo tee -a /etc/sysctl.d/",
    );
    const sysctls = { [HOST_SYSCTLS.appArmor]: "0", [HOST_SYSCTLS.namespacesMax]: "0" };
    expect(explain({ sysctls }).remedy).to.include("user.max_user_namespaces=10000");
  });

  it("do not blame that setting for root", () => {
    const fault = explain({ uid: 0, isContainer: true, sysctls: { [HOST_SYSCTLS.appArmor]: "1" } });
    expect(fault.problem).to.equal("mount namespaces are not available (denied)");
    expect(fault.remedy).to.include("--privileged");
  });

  it("point to an old kernel, WSL 1 or a security module", () => {
    expect(explain({ kernel: "4.4.0-19041-Microsoft" }).remedy).to.include("wsl --update");
    expect(explain({ kernel: "5.10.0" }).remedy).to.include("needs Linux 5.12");
    expect(explain({ appArmorProfile: "node" }).remedy).to.include("AppArmor profile node");
    expect(explain({ isSelinuxEnforcing: true }).remedy).to.include("sudo ausearch -m avc");
    expect(explain({}).remedy).to.equal("Run Skein as root.");
  });
});

describe("preflight: crun", () => {
  const problem = (output: string) => explainCrun(host("debian"), output)?.problem;

  it("is accepted from 1.8", () => {
    for (const version of ["1.8", "1.8.1", "1.14.1", "1.27.1.0.0.0.3-abc", "2.0"])
      expect(problem(`crun version ${version}\n`), version).to.equal(undefined);
    expect(problem("crun version UNKNOWN\nrundir: /run/crun\n")).to.equal(undefined);
  });

  it("is refused by name if it is older, or does not run", () => {
    expect(problem("crun version 0.17\n")).to.match(
      /^crun 0\.17 is older than 1\.8, and .*cgroups/,
    );
    expect(problem("crun version 1.5\n")).to.equal("crun 1.5 is older than 1.8");
    expect(problem("crun version UNKNOWN\nspec: 1.0.0\n")).to.include("(version UNKNOWN) is older");
    expect(problem("\nno libyajl")).to.equal("crun does not run (no libyajl)");
  });

  it("is not installed from a package that would be refused", () => {
    expect(explainCrun(host("noble"), undefined)?.remedy).to.equal("Run: sudo apt install crun");
    const remedy = explainCrun(host("jammy", { architecture: "arm64" }), undefined)?.remedy;
    expect(remedy).to.match(
      /curl -fLo \/usr\/local\/bin\/crun https:\S+-linux-arm64 && sudo chmod/,
    );
  });
});

describe("preflight: overlay mounts and networks", () => {
  const failure = { directory: "/s", fileSystem: 0xef_53, isInKernel: true, error: "bad option" };

  it("name the file system, the module or the kernel", () => {
    const nested = explainOverlay(host("debian"), { ...failure, fileSystem: 0x79_4c_76_30 });
    expect(nested.problem).to.include("is on overlayfs");
    expect(nested.remedy).to.include("--state-dir");
    const absent = explainOverlay(host("debian"), { ...failure, isInKernel: false });
    expect(absent.remedy).to.equal("Run: sudo modprobe overlay");
    expect(explainOverlay(host("debian", { kernel: "5.4.0" }), failure).remedy).to.include("5.12");
    expect(explainNetwork(host("arch"), "Unknown device type").remedy).to.include("modprobe -a");
    expect(explainNetwork(host("noble", WSL), "Unknown device type").remedy).to.include("wsl --");
  });
});

describe("preflight: subordinate ids", () => {
  const explain = (facts: HostFacts, hasNewuidmap: boolean, text: string) =>
    explainSubordinateIds(facts, { hasNewuidmap, files: [text, text] });

  it("need the package with newuidmap", () => {
    const remedy = (facts: HostFacts) => explain(facts, false, "ann:100000:65536").remedy;
    expect(remedy(host("debian"))).to.match(/: sudo apt install uidmap$/);
    expect(remedy(host("fedora"))).to.match(/: sudo dnf install shadow-utils$/);
    expect(remedy(host("arch"))).to.match(/: sudo pacman -S shadow$/);
  });

  it("get a range that no other user has", () => {
    const { remedy } = explain(host("debian"), true, "bob:165536:65536\nann:100000:1000\n");
    expect(remedy).to.match(/: sudo usermod --add-subuids 231072-296607 --add-subgids \S+ ann$/);
  });

  it("need a restart if they are configured", () => {
    expect(explain(host("debian"), true, "1000:100000:65536").remedy).to.match(/^Restart Skein/);
  });
});

describe("preflight: cgroups", () => {
  const facts = { missing: ["memory"], enabled: ["memory"], isUnified: true, isLingering: true };
  const remedy = (machine: HostFacts, more = {}) =>
    explainCgroups(machine, { ...facts, ...more })?.remedy;

  it("get the remedy for their cause", () => {
    expect(remedy(host("debian"), { missing: [] })).to.equal(undefined);
    const pi = host("debian", { kernelArgumentsFile: "/boot/firmware/cmdline.txt" });
    expect(remedy(pi, { enabled: [] })).to.include("cgroup_enable=memory/' /boot/firmware/cmdline");
    expect(remedy(pi, { isLingering: false })).to.include("sudo loginctl enable-linger ann");
    expect(remedy(host("rocky"))).to.include("Delegate=cpu cpuset memory pids");
    expect(remedy(host("noble", { ...WSL, hasSystemd: false }))).to.include("/etc/wsl.conf");
    expect(remedy(host("debian"), { isUnified: false })).to.include("cgroup v2");
  });
});

describe("preflight: firewalls", () => {
  const chain = (family: string, name: string, policy = "drop") => ({
    chain: { family, table: "filter", name, hook: name.toLowerCase(), policy },
  });
  const parse = (...nftables: object[]) => parseNftFirewall(JSON.stringify({ nftables }));
  const forTasks = (firewall: Firewall | undefined, dns: boolean, forwarded: boolean) =>
    explainTaskTraffic(host("debian", { uid: 0 }), firewall, { dns, forwarded })?.remedy;

  it("are recognized by chains that drop by default", () => {
    expect(
      parse({ metainfo: {} }, chain("inet", "input", "accept"), chain("ip6", "INPUT")),
    ).to.equal(undefined);
    const chains = { input: "inet filter input" };
    expect(parse(chain("inet", "input"))).to.deep.equal({ kind: "nftables", chains });
    expect(parse({ chain: { ...chain("ip", "input").chain, table: "a'b" } })).to.equal(undefined);
  });

  it("get rules for the tasks of the kernel plane in their own language", () => {
    expect(forTasks({ kind: "ufw" }, false, false)).to.equal(undefined);
    expect(forTasks({ kind: "ufw" }, true, false)).to.equal(
      "Run: ufw allow in on sk+ to any port 53",
    );
    expect(forTasks({ kind: "firewalld" }, true, true)).to.match(/=sk\+ && firewall-cmd --reload$/);
    expect(forTasks(parse(chain("inet", "input")), true, false)).to.include(
      `nft 'insert rule inet filter input iifname "sk*" meta l4proto { tcp, udp } th dport 53`,
    );
    expect(forTasks(parse(chain("ip", "FORWARD")), false, true)).to.include(
      "iptables -I FORWARD -i sk+ -j ACCEPT && iptables -I FORWARD -o sk+ -j ACCEPT",
    );
  });

  it("get rules for the ports between nodes", () => {
    const node = { address: "10.0.0.5", ports: [7946, 4789] };
    const remedy = (firewall?: Firewall) =>
      explainUnreachable(host("debian"), firewall, node).remedy;
    expect(remedy({ kind: "ufw" })).to.equal("Run: sudo ufw allow 7946,4789/tcp");
    expect(remedy({ kind: "firewalld" })).to.include("--add-port=7946/tcp --add-port=4789/tcp");
    expect(remedy()).to.include("firewalls between the nodes");
    const dockers: Firewall = { kind: "nftables", chains: { forward: "ip filter FORWARD" } };
    expect(remedy(dockers)).to.equal(remedy());
    expect(explainFirewall(host("debian"), dockers, [2377])).to.equal(undefined);
  });
});

describe("preflight: other findings", () => {
  it("cover low ports, the clock and security modules", () => {
    expect(explainLowPorts(host("arch")).remedy).to.include("ip_unprivileged_port_start=80");
    expect(explainClock(host("arch")).remedy).to.equal("Run: sudo timedatectl set-ntp true");
    expect(explainSecurityModule(host("arch"))).to.equal(undefined);
    const fedora = host("fedora", { isSelinuxEnforcing: true });
    expect(explainSecurityModule(fedora)?.problem).to.match(/^SELinux is enforcing/);
  });

  it("are chosen in the order of the checks", () => {
    const [crun, namespaces] = [
      explainCrun(host("arch"), undefined),
      explainNamespaces(host("arch"), ""),
    ];
    expect(findMachineFault([crun ?? namespaces, namespaces], IMAGE_CHECKS)).to.equal(namespaces);
  });

  it("are one line that the leader accepts, whatever files and programs say", () => {
    const text = fc.oneof(fc.string(), fc.json(), fc.string({ minLength: 2000, maxLength: 2000 }));
    const check = (said: string): void => {
      const facts = { ...host("debian"), distribution: parseOsRelease(`ID=${said}`) };
      const faults = [
        explainCrun(facts, `crun version ${said}`),
        explainNamespaces(facts, `${said}\n${said}`),
        explainSubordinateIds(facts, { hasNewuidmap: true, files: [said, said] }),
        explainTaskTraffic(facts, parseNftFirewall(said), { dns: true, forwarded: true }),
      ];
      for (const fault of faults.filter((each) => each !== undefined)) {
        expect(v.is(machineFaultSchema, fault)).to.equal(true);
        expect(fault.problem + fault.remedy).to.not.include("\n");
      }
    };
    fc.assert(fc.property(text, check), { numRuns: 100 });
  });
});

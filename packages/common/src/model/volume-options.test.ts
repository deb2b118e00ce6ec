import { expect } from "chai";
import fc from "fast-check";
import {
  buildVolumeFstab,
  findVolumeServer,
  getVolumeStorage,
  isSameVolumeSource,
  listVolumeRestrictions,
  maskMountPasswords,
  type VolumeOptions,
  validateVolumeOptions,
} from "./volume-options.ts";

const BIND = { type: "none", device: "/srv", o: "bind" };
const TMPFS = { type: "tmpfs", device: "tmpfs", o: "size=100m,uid=1000" };
const NFS = { type: "nfs", device: ":/export", o: "addr=nas,nfsvers=4" };
const CIFS = { type: "cifs", device: "//nas/share", o: "username=u,password=se,,cret,vers=3" };
const DISK = { type: "ext4", device: "/dev/sdb1" };

describe("the options of a volume", () => {
  it("say where its files are", () => {
    const all = [BIND, TMPFS, NFS, CIFS, DISK];
    expect(all.flatMap((options) => validateVolumeOptions(options) ?? [])).to.deep.equal([]);
    expect(all.map(getVolumeStorage).join()).to.equal("bind,memory,network,network,disk");
  });

  const invalid: readonly (readonly [VolumeOptions, string])[] = [
    [{ ...BIND, other: "" }, 'invalid option: "other"'],
    [{ size: "1g" }, "no quota support"],
    [{ o: "bind" }, 'missing required option: "device"'],
    [{ device: "/srv" }, 'missing required option: "type"'],
    [{ ...BIND, device: "srv" }, "must be an absolute path"],
    [{ ...BIND, o: "rw" }, "needs bind in o"],
    [{ ...BIND, o: "bind,dev" }, "dev is not allowed"],
    [{ ...DISK, o: "remount" }, "remount is not allowed"],
    [{ ...DISK, type: "ext4,xfs" }, "is not a file system"],
    [{ ...NFS, device: "/export" }, "must look like :/export"],
    [{ ...NFS, o: "a\nb" }, "line breaks"],
    [{ ...TMPFS, o: "size=big" }, "invalid tmpfs option size;"],
  ];
  for (const [options, part] of invalid) {
    it(`are refused: ${part}`, () => expect(validateVolumeOptions(options)).to.include(part));
  }

  it("name a server in addr or in the device", () => {
    const devices = ["nas:/a", "[fd00::1]:/a", ":/a"].map((device) => ({ type: "nfs4", device }));
    const servers = [NFS, CIFS, ...devices, DISK].map(findVolumeServer);
    expect(servers).to.deep.equal(["nas", "nas", "nas", "fd00::1", undefined, undefined]);
  });

  it("name the same files unless the device or the server differs", () => {
    const others = [{ ...NFS, o: "addr=nas,soft" }, { ...NFS, o: "addr=new" }, BIND, {}];
    const same = others.map((other) => isSameVolumeSource(NFS, other));
    expect(same).to.deep.equal([true, false, false, false]);
  });

  it("restrict a mount by the last of two opposite flags", () => {
    expect(listVolumeRestrictions({ o: "rw,ro,noexec,exec,nosuid" }).join()).to.equal("ro,nosuid");
  });

  it("are mounted with the server's address, nosuid and nodev", () => {
    expect(buildVolumeFstab(NFS, "/at", "10.0.0.9")).to.equal(
      ":/export /at nfs nfsvers=4,addr=10.0.0.9,nosuid,nodev 0 0\n",
    );
    expect(buildVolumeFstab(CIFS, "/at", "10.0.0.9")).to.include("password=se,,cret,vers=3,addr=");
    expect(buildVolumeFstab({ ...CIFS, o: "user=u" }, "/at")).to.include(" username=u,");
  });

  it("always give one fstab line whose fields decode to the options", () => {
    const text = fc.string({ minLength: 1, unit: fc.constantFrom(..."a/ \t\\#0,=") });
    const decode = (field: string): string =>
      field.replaceAll(/\\(\d{3})/g, (_, code) => String.fromCharCode(Number(`0o${code}`)));
    const property = fc.property(text, text, (device, o) => {
      const fields = buildVolumeFstab({ type: "xfs", device, o }, "/at").trim().split(/\s/);
      const expected = [device, "/at", "xfs", `${o},nosuid,nodev`, "0", "0"];
      expect(fields.map(decode)).to.deep.equal(expected);
    });
    fc.assert(property);
  });

  it("can be shown without their password", () => {
    expect(maskMountPasswords(CIFS.o)).to.equal("username=u,password=********,vers=3");
  });
});

import { expect } from "chai";
import fc from "fast-check";
import { decodeDestination, encodeDestination } from "./offsite.ts";
import { parseDestination, parseSftpAddress, S3_VARIABLES } from "./offsite-destination.ts";
import { listExpiredSnapshots } from "./offsite-retention.ts";

const S3 = "s3:https://s3.example.com/backups";
const KEYS = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "a/b+c=" };
const PLAIN = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b+c=\n";

function parse(url: string, credentials?: string): unknown {
  const parsed = parseDestination({ url, credentials, passphrase: "word" });
  return parsed.ok ? parsed.value.environment : parsed.error;
}

describe("an off-site destination", () => {
  it("reads S3 credentials as people save them", () => {
    const files = [
      PLAIN,
      `\uFEFF# backups\r\nexport AWS_ACCESS_KEY_ID="id" # ours\r\n\r\n` +
        `export AWS_SECRET_ACCESS_KEY='a/b+c='`,
      "[backup]\naws_access_key_id = id\naws_secret_access_key = a/b+c=\n",
      "[x]\nrole_arn = y\n[default]\naws_access_key_id=id\naws_secret_access_key=a/b+c=\n[z]\naws_access_key_id=no",
    ];
    for (const file of files) expect(parse(S3, file), file).to.deep.equal(KEYS);
    for (const line of ["region = eu", "AWS_REGION=eu", "AWS_DEFAULT_REGION=eu"])
      expect(parse(S3, PLAIN + line)).to.deep.equal({ ...KEYS, AWS_DEFAULT_REGION: "eu" });
  });

  it("names the line that sets anything else, without repeating it", () => {
    for (const line of ["RESTIC_PASSWORD_COMMAND=hush", "credential_process = hush", "hush"])
      expect(parse(S3, PLAIN + line))
        .to.match(/^line 3 /)
        .and.not.contain("hush");
    expect(parse(S3, "AWS_ACCESS_KEY_ID=id")).to.contain("does not set AWS_SECRET_ACCESS_KEY");
    expect(parse(S3, `[a]\n${PLAIN}[b]\n${PLAIN}`)).to.contain("several profiles");
    expect(parse(S3)).to.contain("--credentials-file");
  });

  it("refuses a URL with a password, and does not repeat it", () => {
    const urls = ["s3:https://id:hush@s3.example/b12", "s3:s3.example/b12?key=hush"];
    for (const url of [...urls, "sftp://me:hush@host//b", "sftp:me:hush@host:/b"])
      expect(parse(url, PLAIN), url).to.contain("contains a password").and.not.contain("hush");
  });

  it("refuses what restic would read differently from the user", () => {
    for (const url of ["s3://bucket/path", "s3:https://s3.example"])
      expect(parse(url, PLAIN), url).to.contain("a server and a bucket");
    for (const url of ["backups", "rclone:x:y", "/"]) expect(parse(url)).to.contain("absolute");
    for (const url of ["sftp:host:/b", "sftp:me@-host:/b", "sftp:me@ho st:/b"])
      expect(parse(url, ""), url).to.contain("SFTP destination is invalid");
    const address = { user: "me", host: "::1", port: "2222" };
    expect(parseSftpAddress("sftp://me@[::1]:2222//b")).to.deep.equal(address);
  });

  it("needs a key without a passphrase and the server's key for SFTP", () => {
    const toKey = (cipher: string): string => {
      const body = Buffer.from(`openssh-key-v1\0\0\0\0${cipher}\0\0\0`).toString("base64");
      return `-----BEGIN OPENSSH PRIVATE KEY-----\n${body}\n-----END OPENSSH PRIVATE KEY-----\n`;
    };
    const [url, key, host] = ["sftp:me@host:/b", toKey("\x04none"), "host ssh-ed25519 AAAA\n"];
    const expected = { SSH_PRIVATE_KEY: key, SSH_KNOWN_HOSTS: host };
    expect(parse(url, `${host}# a comment\n${key}`.replaceAll("\n", "\r\n"))).to.deep.equal(
      expected,
    );
    expect(parse(url, key)).to.contain("no key of the server");
    expect(parse(url, host)).to.contain("no private key");
    expect(parse(url, toKey("\x0aaes256-ctr") + host)).to.contain("has a passphrase");
  });

  it("keeps stored credentials for the same URL only", () => {
    const stored = { url: S3, password: "word", environment: KEYS };
    expect(decodeDestination(encodeDestination(stored))).to.deep.equal(stored);
    expect(parseDestination({ url: `${S3}/` }, stored)).to.deep.equal({ ok: true, value: stored });
    expect(parseDestination({ url: `${S3}/x`, passphrase: "word" }, stored).ok).to.equal(false);
    expect(parseDestination({ url: `${S3}/x`, credentials: PLAIN }, stored).ok).to.equal(false);
  });

  it("yields only known variables, whatever the file has", () => {
    const parts = [...S3_VARIABLES, "PATH", "export ", "=", '"', "'", "\r", "\n", "[a]", "#", " "];
    const text = fc.array(fc.oneof(fc.constantFrom(...parts), fc.string({ maxLength: 3 })));
    const property = fc.property(text, (more) => {
      const parsed = parse(S3, PLAIN + more.join(""));
      if (typeof parsed === "string") expect(parsed).not.to.contain(KEYS.AWS_SECRET_ACCESS_KEY);
      else expect(S3_VARIABLES).to.include.members(Object.keys(Object(parsed)));
    });
    fc.assert(property, { numRuns: 200 });
  });
});

describe("the retention of off-site snapshots", () => {
  const at = (time: string, epoch = 1, id = time) => ({
    id,
    epoch,
    takenAt: Date.parse(`2026-03-${time}Z`),
  });
  const LAST = { hourly: 1, daily: 0, weekly: 0 };

  it("keeps the last of each hour, day and week, and the latest hour whole", () => {
    // The 9th is a Monday.
    const kept = ["11T11:10", "11T11:05", "11T10:40", "11T09:50", "10T23:00", "08T20:00"];
    const expired = [
      "11T10:20",
      "11T09:10",
      "11T08:00",
      "10T01:00",
      "09T05:00",
      "08T01:00",
      "01T01:00",
    ];
    const all = [...expired, ...kept].map((time) => at(time));
    const keep = { hourly: 3, daily: 2, weekly: 2 };
    expect(listExpiredSnapshots(all, at("11T11:30"), keep)).to.deep.equal(expired);
  });

  it("keeps the last of each earlier epoch, also one with the same time as the new one", () => {
    const all = [at("01T01:00", 1), at("02T01:00", 1), at("05T01:00", 2, "old"), at("04T01:00", 2)];
    const saved = at("05T01:00", 3, "new");
    const twin = at("05T01:00", 3, "twin");
    const expired = listExpiredSnapshots([...all, twin, saved], saved, LAST);
    expect(expired).to.have.members(["01T01:00", "04T01:00", "twin"]);
  });

  it("keeps a day's real snapshot when the clock reaches one that was dated ahead", () => {
    const ahead = at("10T14:00");
    const real = { ...at("10T03:00"), tags: [`after=${ahead.takenAt + 1}`] };
    const keep = { hourly: 1, daily: 7, weekly: 0 };
    expect(listExpiredSnapshots([ahead, real], at("11T03:00"), keep)).to.deep.equal([ahead.id]);
  });

  it("never expires the new one, a later one, or the last of an epoch", () => {
    const dated = fc.record({ epoch: fc.nat(3), takenAt: fc.nat(50).map((n) => n * 1_700_000) });
    const property = fc.property(dated, fc.array(dated), (newest, others) => {
      const saved = { ...newest, id: "saved" };
      const all = [saved, ...others.map((other, index) => ({ ...other, id: String(index) }))];
      const expired = listExpiredSnapshots(all, saved, LAST);
      const kept = all.filter(({ id }) => !expired.includes(id));
      expect(kept).to.include(saved);
      for (const { epoch, takenAt } of all)
        expect(kept.some((one) => one.epoch === epoch && one.takenAt >= takenAt)).to.equal(true);
      expect(listExpiredSnapshots(kept, saved, LAST)).to.deep.equal([]);
    });
    fc.assert(property, { numRuns: 200 });
  });
});

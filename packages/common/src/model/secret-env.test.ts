import { expect } from "chai";
import fc from "fast-check";
import type { Labels } from "./labels/row.ts";
import { SECRET_VARIABLE_BYTES_MAX } from "./limits.ts";
import { buildSecretEnv, readSecretVariables, renameSecretsInEnv } from "./secret-env.ts";
import { STACK_LABEL } from "./stack.ts";

const FILE = {
  kind: "secret",
  id: "s",
  name: "shop_key",
  target: "pw",
  uid: "0",
  gid: "0",
  mode: 0,
} as const;
const FILES = [FILE, { ...FILE, kind: "config", name: "motd", target: "motd" }] as const;

/** Returns the variables, or the error. */
function build(variables: Labels, data: string | Uint8Array = "sesame", env: string[] = []) {
  const own = Object.entries(variables).map(([name, text]) => [`skein.secret-env.${name}`, text]);
  const labels = { [STACK_LABEL]: "shop", ...Object.fromEntries(own) };
  const read = readSecretVariables({ labels, env, files: FILES });
  const built = read.ok ? buildSecretEnv(read.value, () => Buffer.from(data)) : read;
  return built.ok ? built.value : built.error;
}

describe("a secret as a variable", () => {
  it("is named by its target, its name, or its name without the stack's", () => {
    const expected = { A: "sesame", B: "sesame", C: "sesame" };
    expect(build({ A: "pw", B: "shop_key", C: "key" })).to.deep.equal(expected);
  });

  it("loses its final line breaks and a byte order mark, and nothing else", () => {
    for (const data of [" a\r\nb ", " a\r\nb \n", " a\r\nb \r\n\r\n", "\ufeff a\r\nb "])
      expect(build({ A: "pw" }, data)).to.deep.equal({ A: " a\r\nb " });
    expect(build({ A: "pw" }, "\n")).to.deep.equal({ A: "" });
  });

  it("arrives unchanged through a URL", () => {
    const passwords = fc.string({ unit: "grapheme", minLength: 1 });
    const property = fc.property(fc.oneof(passwords, fc.string({ minLength: 1 })), (password) => {
      const env = Object(build({ A: "postgres://app:{pw}@db/shop?key={key}" }, password));
      const url = new URL(env.A);
      const found = [decodeURIComponent(url.password), url.host, url.searchParams.get("key")];
      expect(found).to.deep.equal([password, "db", password]);
    });
    fc.assert(property, { seed: 1 });
  });

  it("reads any label, and quotes no text that it refuses", () => {
    const part = fc.constantFrom("db://", "{", "}", "pw", "{pw}", "hunter2", "\0", "@");
    const property = fc.property(fc.array(part, { maxLength: 6 }), (parts) => {
      const built = build({ A: parts.join("") });
      if (typeof built === "string")
        expect(built)
          .to.match(/^.+\n.+$/)
          .and.not.include("hunter2");
      else
        expect(built["A"])
          .to.include("sesame")
          .and.not.match(/[{}\0]/);
    });
    fc.assert(property, { seed: 1, numRuns: 1000 });
  });

  it("refuses a label that cannot work", () => {
    for (const name of ["", "1A", "A-B", "A=B", "A".repeat(256)])
      expect(build({ [name]: "pw" })).to.include("does not end in a variable's name");
    for (const name of ["PATH", "LD_PRELOAD", "SKEIN_TASK_ID", "IFS", "PS1", "LANG"])
      expect(build({ [name]: "pw" })).to.include("a variable of Skein or of the system");
    expect(build({ PSK: "pw", OPTIMIZER_KEY: "pw" })).to.have.keys("PSK", "OPTIMIZER_KEY");
    for (const text of ["", "motd", "db://{other}"])
      expect(build({ A: text })).to.include("does not have\nName one that it has (pw)");
    expect(build({ A: "db://app:plain@db" })).to.include("a URL with no secret");
    for (const line of ["A=1", "A"])
      expect(build({ A: "pw" }, "x", [line])).to.include("variable A is set both");
  });

  it("refuses a value that no variable can hold", () => {
    expect(build({ A: "pw" }, "a\0b")).to.include("secret shop_key: it has a NUL byte");
    expect(build({ A: "pw" }, Buffer.of(0x61, 0xff))).to.include("not valid UTF-8");

    const longest = "x".repeat(SECRET_VARIABLE_BYTES_MAX - "A=\0".length);
    expect(build({ A: "pw" }, `${longest}\n`)).to.deep.equal({ A: longest });
    expect(build({ A: "pw" }, `${longest}x`)).to.include("limit of 128 KiB");
    expect(build({ A: "db://{pw}" }, "@".repeat(50_000))).to.include("limit of 128 KiB");
    const many = Object.fromEntries([..."ABCDEFGHI"].map((name) => [name, "pw"]));
    expect(build(many, longest)).to.include("exceed 1 MiB together");
  });

  it("follows its secret to another name", () => {
    const labels = { other: "a", "skein.secret-env.A": "a", "skein.secret-env.B": "a://a:{a}@a" };
    const renamed = renameSecretsInEnv(labels, (name) => `${name}2`);
    expect(Object.values(renamed)).to.deep.equal(["a", "a2", "a://a:{a2}@a"]);
  });
});

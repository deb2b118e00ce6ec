import type { TaskFile } from "@skein/common/model/secret";
import { expect } from "chai";
import { expandFileTemplate, type FileTemplateContext } from "./file-template.ts";
import { assignment } from "./testing.ts";

const OWNER = { uid: "0", gid: "0", mode: 0o440 };
const FILES: readonly TaskFile[] = [
  { kind: "config", id: "c1", name: "app", target: "app.conf", ...OWNER },
  { kind: "config", id: "c2", name: "plain", target: "plain", ...OWNER },
  { kind: "secret", id: "s1", name: "pw", target: "pw", ...OWNER },
  { kind: "secret", id: "s2", name: "url", target: "url", ...OWNER },
];

function expanded(name: string, texts: Readonly<Record<string, string>>) {
  const values = new Map(
    FILES.map(({ id, name: key }) => {
      const data = Buffer.from(texts[key] ?? "");
      return [id, key === "plain" ? { data } : { data, isTemplate: true as const }];
    }),
  );
  const context: FileTemplateContext = {
    assignment: assignment("t1", { slot: 3, process: { files: FILES } }),
    values,
    env: { STAGE: "live" },
  };
  const file = FILES.find((one) => one.name === name);
  if (file === undefined) throw new Error(name);
  const result = expandFileTemplate(file, context);
  return result.ok ? Buffer.from(result.value).toString("utf8") : result.error;
}

describe("templates in secrets and configs", () => {
  const rows: readonly (readonly [string, string, string])[] = [
    ["a field of the task", "{{.Service.Name}}.{{.Task.Slot}}", "web.3"],
    ["a variable of the task", '{{env "STAGE"}}', "live"],
    ["a variable that is not set: nothing, as in Swarm", 'a{{env "toString"}}b', "ab"],
    ["a secret of the same task", 'pw={{ secret "pw" }}', "pw={{.Task.ID}}"],
    ["a config of the same task", "{{config `/plain`}}", "{{.Task.ID}}"],
  ];
  for (const [name, text, error] of rows) {
    it(`fill in ${name}`, () => {
      const others = { pw: "{{.Task.ID}}", plain: "{{.Task.ID}}" };
      expect(expanded("app", { ...others, app: text })).to.equal(error);
    });
  }

  it("leave a file alone that is not a template", () => {
    expect(expanded("plain", { plain: "{{.Task.ID}}" })).to.equal("{{.Task.ID}}");
  });

  it("give the line and the cause of an error, and nothing of the text", () => {
    const text = 'a\n{{secret "hunter2"}}';
    const cause = "line 2 names a secret that the service does not mount";
    expect(expanded("app", { app: text })).to.equal(`expanding config c1 failed: ${cause}`);
    expect(expanded("url", { url: text })).to.equal(`expanding secret s2 failed: ${cause}`);
    expect(expanded("app", { app: "{{.hunter2}}" }))
      .to.include("line 1 has an unknown template")
      .and.not.include("hunter2");
    expect(expanded("url", { url: "hunter2 {{.Task" })).to.include('line 1 has "{{" without "}}"');
  });
});

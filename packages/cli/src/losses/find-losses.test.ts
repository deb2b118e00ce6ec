import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import type { ProjectOrigin } from "@skein/compose/source-record";
import { mapAt } from "@skein/compose/tree";
import { expect } from "chai";
import { loadComposeTree } from "../stack/load.ts";
import { describeSource, findFormerFiles } from "../stack/source.ts";
import { findLosses } from "./find-losses.ts";
import type { Loss } from "./plan.ts";

interface Checkout {
  /** By path. The Compose files are `compose.yml` and `*.c.yml`, unless `use` lists others. */
  readonly files: Readonly<Record<string, string>>;
  readonly use?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly profiles?: readonly string[];
  readonly name?: string;
  /** Checkouts with the same parent have the same directory. */
  readonly parent?: string;
  readonly isOnOtherMachine?: boolean;
  readonly repository?: ProjectOrigin["repository"];
}

const VALUE = "sesame-42";
const format = (losses: readonly Loss[]) =>
  losses.map(({ name, effect, remedy }) => `${name}: ${effect}. ${remedy}`).join("\n");

describe("the losses of a deployment", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-losses-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function load({ files, use, env = {}, profiles = [], name, parent = "a", repository }: Checkout) {
    const directory = join(root, parent, "deploy");
    rmSync(directory, { recursive: true, force: true });
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), text);
    }
    const named = use ?? Object.keys(files).filter((path) => /^compose|\.c\.yml$/.test(path));
    const loaded = loadComposeTree({
      name,
      files: named.map((path) => join(directory, path)),
      envFiles: [],
      profiles,
      environment: new Map(Object.entries(env)),
    });
    if (!loaded.ok) throw new Error(loaded.error.join("\n"));
    const origin = { directory, ...(repository && { repository }) };
    return { project: loaded.value, source: { ...describeSource(loaded.value), origin } };
  }

  /** What stops `second`, once `first` runs. */
  function compare(first: Checkout, second: Checkout, hasRecord = true): string {
    const before = load(first);
    if (second.isOnOtherMachine) rmSync(before.source.origin.directory, { recursive: true });
    const { project, source } = load(second);
    const last = before.project.tree;
    const services = Object.entries(mapAt(last, "services")).map(([key, service]) => {
      const Env = Object.entries(mapAt(service, "environment")).map((pair) => pair.join("="));
      return { Name: `${project.name}_${key}`, TaskTemplate: { ContainerSpec: { Env } } };
    });
    const lastSource = hasRecord ? before.source : undefined;
    const formerFiles = findFormerFiles(lastSource, source);
    return format(
      findLosses({ stack: { project, source, services, last, lastSource, formerFiles } }),
    );
  }

  const web = (keys: string, more = "") => ({
    "compose.yml": `services: {web: {image: app, ${keys}}}\n${more}`,
  });

  describe("a variable from outside", () => {
    const WHOLE = {
      "a map": web('environment: {KEY: "${TOKEN}"}'),
      "a list": web('environment: ["KEY=$TOKEN"]'),
      "a name alone": web("environment: [TOKEN]"),
      "an anchor": {
        "compose.yml": 'x-a: &a {KEY: "${TOKEN}"}\nservices: {web: {environment: *a}}',
      },
      "an extended service": {
        ...web("extends: {file: base.yml, service: base}"),
        "base.yml": 'services: {base: {environment: ["KEY=${TOKEN}"]}}',
      },
      "a name in an env file": { ...web("env_file: app.env"), "app.env": "TOKEN" },
    };
    const PARTS = {
      "a URL": web('environment: {URL: "db://app:${TOKEN}@db"}'),
      "a command": web('command: "redis-server --requirepass ${TOKEN}"'),
      "a health check": web('healthcheck: {test: [CMD, ping, "-a${TOKEN}"]}'),
      "a port's address": web('ports: ["${TOKEN}:5432:5432"]'),
      "a config": web("configs: [c]", 'configs: {c: {content: "key ${TOKEN}"}}'),
      "a value of .env": {
        ...web('environment: {URL: "${URL}"}'),
        ".env": "A=x${TOKEN}\nURL=$A@db",
      },
      "a value of an env file": { ...web("env_file: app.env"), "app.env": "URL=x${TOKEN}@db" },
    };

    for (const [place, files] of Object.entries({ ...WHOLE, ...PARTS })) {
      it(`may not become unset or empty in ${place}`, () => {
        const first = { files, env: { TOKEN: VALUE } };
        for (const env of [{}, { TOKEN: "" }]) {
          const found = compare(first, { files, env });
          expect(found).to.match(/^empty-variable: variable TOKEN is unset or empty[^\n]*$/);
          expect(found).not.to.include(VALUE);
          expect(compare({ files, env }, { files, env }), "it had no value").to.equal("");
        }
        expect(compare(first, { files, env: { TOKEN: "other" } })).to.equal("");
      });
    }

    it("is compared with the service itself if the stack has no record", () => {
      const env = { TOKEN: VALUE };
      for (const files of Object.values(WHOLE))
        expect(compare({ files, env }, { files }, false)).to.include("variable TOKEN");
      for (const files of Object.values(PARTS))
        expect(compare({ files, env }, { files }, false)).to.equal("");
    });

    it("may not empty a secret, a required variable, or a value that was in the file", () => {
      const secret = web("secrets: [s]", "secrets: {s: {environment: TOKEN}}");
      for (const files of [secret, web('environment: {KEY: "${TOKEN?}"}')]) {
        const found = compare({ files, env: { TOKEN: VALUE } }, { files, env: { TOKEN: "" } });
        expect(found).to.include("variable TOKEN");
      }
      const literal = { files: web(`environment: {KEY: ${VALUE}}`) };
      expect(compare(literal, { files: WHOLE["a map"] })).to.include("services.web would lose");
    });

    it("may not be emptied in an env file, but its line may be deleted", () => {
      const files = web("env_file: [{path: app.env, required: false}]");
      const using = (text: string) => ({ files: { ...files, "app.env": text } });
      const first = using(`A=1\nKEY=${VALUE}`);
      expect(compare(first, using("A=1\nKEY="))).to.include("variable KEY is unset or empty");
      expect(compare(first, using("A=1"))).to.equal("");
      for (const second of [using("\n"), { files }])
        expect(compare(first, second)).to.include("app.env is missing or empty");
      expect(compare({ files }, { files })).to.equal("");
    });

    it("goes without a question if the file deletes it, empties it or gives a default", () => {
      const first = { files: WHOLE["a map"], env: { TOKEN: VALUE } };
      const edits = ["init: true", 'environment: {KEY: ""}', 'environment: {KEY: "${TOKEN:-}"}'];
      for (const edit of edits) expect(compare(first, { files: web(edit) }), edit).to.equal("");
    });

    it("is not needed by a value that is overridden, or by an inactive service", () => {
      const overridden = {
        ...WHOLE["a list"],
        "b.c.yml": "services: {web: {environment: {KEY: x}}}",
      };
      const inactive = {
        "compose.yml": 'services: {web: {}, tool: {profiles: [t], command: "a ${TOKEN}"}}',
      };
      for (const files of [overridden, inactive])
        expect(compare({ files, env: { TOKEN: VALUE } }, { files })).to.equal("");
    });
  });

  describe("a removed service", () => {
    const profiled = { "compose.yml": "services: {web: {}, jobs: {profiles: [work]}}" };
    const base = { "compose.yml": "services: {web: {}, db: {}}" };
    const extra = { ...base, "ops.c.yml": "services: {web: {init: true}, backup: {}}" };

    it("names its missing profile, also without a record", () => {
      for (const hasRecord of [true, false]) {
        const found = compare(
          { files: profiled, profiles: ["work"] },
          { files: profiled },
          hasRecord,
        );
        expect(found).to.match(/^missing-services: service deploy_jobs .* Add --profile work,/);
      }
    });

    it("names its file, whether the command or the checkout lacks it", () => {
      for (const second of [{ files: extra, use: ["compose.yml"] }, { files: base }]) {
        const found = compare({ files: extra }, second);
        expect(found).to.match(
          /^missing-services: service deploy_backup .* Add -c ops.c.yml,[^\n]*$/,
        );
        expect(compare({ files: extra }, second, false)).to.equal("");
      }
    });

    it("names a file for which the command has an alternative", () => {
      const files = { ...base, "dev.yml": "services: {web: {}}" };
      expect(compare({ files }, { files, use: ["dev.yml"] })).to.match(
        /deploy_db .* -c compose.yml/,
      );
    });

    it("goes without a question if the user edited a file", () => {
      const only = "services: {web: {}}";
      const edits: Record<string, readonly [Checkout, Checkout]> = {
        deleted: [{ files: base }, { files: { "compose.yml": only } }],
        "deleted from the second file": [
          { files: extra },
          { files: { ...base, "ops.c.yml": only } },
        ],
        "deleted with its profile": [
          { files: profiled, profiles: ["work"] },
          { files: { "compose.yml": only } },
        ],
        "deleted from a renamed file": [{ files: base }, { files: { "compose.yaml": only } }],
        "given a profile": [
          { files: { "compose.yml": "services: {web: {}, jobs: {}}" } },
          { files: profiled },
        ],
        "moved to the first file": [
          { files: extra },
          { files: { "compose.yml": "services: {web: {}, db: {}, backup: {}}" } },
        ],
      };
      for (const [edit, [first, second]] of Object.entries(edits))
        expect(compare(first, second), edit).to.equal("");
    });
  });

  describe("a stack that is named after its directory", () => {
    const app = (services: string) => ({
      "compose.yml": `services: {${services}, db: {image: "postgres:16"}}`,
    });
    const blog = app('web: {image: "ghost:5", ports: ["8080:80"]}');
    const crm = app('web: {image: suitecrm, ports: ["8081:80"]}');

    it("is not replaced by another app, unless the user gives the name", () => {
      const second = { files: crm, parent: "b" };
      expect(compare({ files: blog }, second)).to.match(
        /^other-project: .* from \S+\/a\/deploy\. .* deploy_web, deploy_db/,
      );
      expect(compare({ files: blog }, second, false), "no record").to.equal("");
      expect(compare({ files: blog }, { files: crm }), "same directory").to.equal("");
      for (const given of [{ name: "deploy" }, { env: { COMPOSE_PROJECT_NAME: "deploy" } }])
        expect(compare({ files: blog }, { ...second, ...given })).to.equal("");
    });

    it("takes a colleague's edits from another path", () => {
      const edits = [
        'web: {image: "ghost:6", ports: ["8080:80"], environment: {A: b}}',
        'web: {image: "ghost:5"}',
        'web: {build: ., ports: ["8080:80"]}',
        'site: {image: "ghost:5", ports: ["8080:80"]}',
        'web: {image: "ghost:5", ports: ["8080:80"]}, cache: {image: redis}',
      ].map(app);
      const deleted = { "compose.yml": 'services: {db: {image: "postgres:16"}}' };
      for (const files of [...edits, deleted])
        expect(compare({ files: blog }, { files, parent: "b" }), files["compose.yml"]).to.equal("");
    });

    it("tells a second site on this machine from a colleague's change of the port", () => {
      const moved = { files: app('web: {image: "ghost:5", ports: ["9090:80"]}'), parent: "b" };
      expect(compare({ files: blog }, moved)).to.include("other-project");
      expect(compare({ files: blog }, { ...moved, isOnOtherMachine: true })).to.equal("");
    });

    const file = "deploy/compose.yml";
    const REPOSITORIES = {
      "a clone": [{ name: "blog", root: "1" }, crm, "b", false],
      "a shallow clone": [{ name: "blog" }, crm, "b", false],
      "a clone without a remote": [{ root: "1" }, crm, "b", false],
      "a renamed fork": [{ name: "mine", root: "1" }, blog, "b", false],
      "a rewritten history": [{ name: "blog", root: "2" }, blog, "b", false],
      "a new history in the same directory": [{ root: "2" }, blog, "a", false],
      "an unpacked archive": [undefined, blog, "b", false],
      "another app from the same template": [{ name: "crm", root: "1" }, crm, "b", true],
      "another repository with the same file": [{ name: "crm", root: "2" }, blog, "b", true],
      "another repository without a remote": [{ root: "2" }, blog, "b", true],
      "another CI job in the same directory": [{ name: "crm" }, blog, "a", true],
    } as const;
    for (const [what, [facts, files, parent, isOther]] of Object.entries(REPOSITORIES)) {
      it(`${isOther ? "stops" : "accepts"} ${what}`, () => {
        const first = { files: blog, repository: { file, name: "blog", root: "1" } };
        const found = compare(first, { files, parent, repository: facts && { file, ...facts } });
        expect(found.split(":")[0]).to.equal(isOther ? "other-project" : "");
      });
    }

    it("tells a project beside it in the repository from one that was moved", () => {
      const at = (parent: string) => ({
        files: blog,
        parent,
        repository: { file: `${parent}/${file}`, root: "1" },
      });
      expect(compare(at("blog"), at("crm"))).to.include("other-project");
      const gone = { ...at("old"), parent: "elsewhere" };
      expect(compare(gone, at("new"))).to.equal("");
    });
  });
});

describe("the losses of run --update", () => {
  const spec = (container: object, Labels = {}): ApiServiceSpec => ({
    Name: "web",
    Labels,
    TaskTemplate: { ContainerSpec: container },
  });
  const compare = (before: ApiServiceSpec, after: ApiServiceSpec) =>
    format(findLosses({ rerun: { before, after } }));
  const secret = (SecretName: string, Name = SecretName) => ({
    Secrets: [{ SecretName, File: { Name } }],
  });
  const mount = (Source: string, Target: string, Type = "volume") => ({
    Mounts: [{ Type, Source, Target }],
  });
  const password = (name: string) => spec({}, { "skein.http.basic-auth": name });

  it("names the flag of a missing password, allow list, secret or volume", () => {
    const flags = [
      [password("users"), "--label skein.http.basic-auth=users"],
      [spec({}, { "skein.lb.allow": "10.0.0.0/8" }), "--label skein.lb.allow=10.0.0.0/8"],
      [spec(secret("key")), "--secret key"],
      [spec(secret("key", "api")), "--secret 'source=key,target=api'"],
      [spec(mount("data", "/data")), "-v data:/data"],
      [spec(mount("/srv", "/data", "bind")), "-v /srv:/data"],
    ] as const;
    for (const [before, flag] of flags) {
      expect(compare(before, spec({})))
        .to.match(/^missing-flag: /)
        .and.include(`Repeat ${flag},`);
      expect(compare(before, before)).to.equal("");
    }
  });

  it("accepts a flag that takes its place, and misses no mount without files", () => {
    const changes = [
      [password("users"), password("staff")],
      [spec(secret("key-1", "key")), spec(secret("key-2", "key"))],
      [spec(mount("data", "/data")), spec(mount("data", "/var/data"))],
      [spec(mount("data", "/data")), spec(mount("other", "/data"))],
      [spec(mount("", "/tmp", "tmpfs")), spec({})],
    ] as const;
    for (const [before, after] of changes) expect(compare(before, after)).to.equal("");
  });

  it("stops a variable that would become empty, but not one that is left out", () => {
    const before = spec({ Env: [`TOKEN=${VALUE}`, "EMPTY="] });
    const found = compare(before, spec({ Env: ["TOKEN=", "EMPTY=", "NEW="] }));
    expect(found)
      .to.match(/^empty-variable: variable TOKEN[^\n]*$/)
      .and.not.include(VALUE);
    expect(compare(before, spec({}))).to.equal("");
  });
});

import { createHash } from "node:crypto";
import { must } from "@skein/common/assert";
import { logIndex, term } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import {
  REDACTED_MAP_FIELDS,
  REDACTED_TEXT_FIELDS,
  Redactor,
} from "@skein/common/recording/redact";
import { instant, wallTime } from "@skein/common/time";
import { HISTORY_BUFFER_BYTES_MAX } from "@skein/manager/recording/history-buffer";
import { StoreRecorder } from "@skein/manager/recording/store-recorder";
import {
  type Command,
  type CommandEnvelope,
  commandEnvelopeSchema,
} from "@skein/manager/store/command";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { encodeEnvelope } from "@skein/manager/store/envelope";
import { toEnvelope } from "@skein/manager/store/random-commands.testing";
import { drawArbitrary } from "@skein/manager/store/random-draw.testing";
import { runWorkToCompletion } from "@skein/manager/store/sort-in-steps";
import { createStore } from "@skein/manager/store/store";
import {
  createConfig,
  createService,
  initCluster,
  port,
  serviceSpec,
} from "@skein/manager/store/testing";
import { expect } from "chai";
import fc from "fast-check";
import { replayStoreHistory, StoreHistoryCursor } from "./store-replayer.ts";

function recordStore(retentionMs = Infinity) {
  const store = createStore();
  const hash = (value: string | Uint8Array) => createHash("sha1").update(value).digest("hex");
  const clock = { now: () => instant(0), wall: () => wallTime(0), after: () => ({ cancel() {} }) };
  const recorder = new StoreRecorder({ clock, redactor: new Redactor(hash), retentionMs });
  const apply = (envelope: CommandEnvelope) => {
    const index = logIndex(store.view.index + 1);
    const data = encodeEnvelope(envelope);
    store.applyEntry(index, data);
    recorder.applied({ index, term: term(1), kind: "command", data });
  };
  const run = (command: Command) => apply({ version: 1, time: 0, wall: 0, command });
  const save = () => ({ ...Object(runWorkToCompletion(recorder.save(Infinity))), version: "1" });
  return { store, tape: recorder, apply, run, save };
}

describe("the store's history, redacted and replayed", () => {
  it("has the real store's digest after every command, from any starting point", () => {
    const draws = fc.array(drawArbitrary, { minLength: 1, maxLength: 150, size: "max" });
    fc.assert(
      fc.property(draws, fc.nat(), (all, start) => {
        const { store, tape: recorder, apply, save } = recordStore();
        for (const [at, draw] of all.entries()) {
          if (at === start % all.length) recorder.restart(store);
          apply(toEnvelope(store.view, draw));
        }
        const { commands, difference } = replayStoreHistory(save());
        expect(difference).to.equal(undefined);
        expect(commands).to.have.length(all.length - (start % all.length));
        const marks = commands.flatMap(({ markers }) => markers);
        expect(marks.find(({ kind }) => kind === "fault")?.text).to.equal(undefined);
      }),
      { endOnFailure: true, numRuns: Number(process.env["SKEIN_REPLAY_SEEDS"] ?? 40) },
    );
  });

  /** Deploys a good revision and a bad one, whose failure has these fields and steps. */
  function replayRollback(fields: object, steps: (web: Service) => readonly Command[] = () => []) {
    const { store, tape: recorder, apply, save } = recordStore();
    const run = (command: Command) =>
      apply({ version: COMMAND_VERSION, time: 0, wall: 0, command });
    recorder.restart(store);
    run(initCluster());
    run(createService("web"));
    run(createService("other", serviceSpec("other", { ports: [port(80)] })));
    const stack = () => store.view.stacks.list()[0];
    const change = (command: object) =>
      run({ stackId: "k1", version: stack()?.version ?? 0, steps: [], ...command } as never);
    const revision = { note: "returned to 1, except a user's note", compose: "{}", files: [] };
    const changes = [{ name: "web", returns: true }];
    const deploy = { kind: "write-stack", name: "shop", revision, changes };
    for (const command of [deploy, { kind: "end-release" }, deploy]) change(command);
    const undo = [{ service: "web", action: "returned" }];
    const failure = { service: "web", reason: "a program's output", undo, ...fields };
    const web = must(store.view.serviceByName("web"), "web");
    change({ kind: "end-release", failure, steps: steps(web) });

    const history = save();
    expect(replayStoreHistory(history).difference).to.equal(undefined);
    const [replayed] = new StoreHistoryCursor(history).at(store.view.index).view.stacks.list();
    expect(JSON.stringify(replayed)).to.not.match(/a user's note|a program's output/);
    return replayed?.revisions.at(-1);
  }

  it("continues after an automatic rollback, and after its reversal", () => {
    expect(replayRollback({})?.note).to.equal("returned to 1");
    expect(replayRollback({ wentForward: true })?.note).to.equal("went forward to 2");
    const kept = { service: "db", action: "stayed", reason: "it works" };
    const undo = [{ service: "web", action: "returned" }, kept];
    expect(replayRollback({ undo })?.note).to.equal("returned to 1, except db");
  });

  it("continues after a rollback whose step the store has rejected", () => {
    const spec = serviceSpec("web", { ports: [port(80)] });
    const failed = replayRollback({}, ({ id, version }) => [
      { kind: "update-service", serviceId: id, version, spec, rollback: false, undoes: {} },
    ]);
    expect(failed?.failure?.undo?.[0]?.reason).to.include("port '80' is already in use");
  });

  it("drops the distant past of a log that a restart applies at once", () => {
    const { store, tape: recorder, apply, run, save } = recordStore(1000);
    recorder.restart(store);
    run(initCluster());
    for (let time = 100; time <= 5500; time += 100) {
      apply({ version: 1, time, wall: 0, command: createConfig(`c${time}`) });
    }
    const { commands, difference } = replayStoreHistory(save());
    expect(difference).to.equal(undefined);
    expect(commands).to.have.length(15);
  });

  it("keeps the earlier answers of repeated requests, also after a first save", () => {
    const { store, tape: recorder, apply, run, save } = recordStore();
    const request = (name: string) =>
      apply({ version: 1, time: 0, wall: 0, request: name as never, command: createConfig(name) });
    run(initCluster());
    for (const name of ["once", "twice"]) request(name);
    run({ kind: "remove-config", configId: createConfig("twice").configId });
    recorder.restart(store);
    run(createConfig("a"));
    expect(new StoreHistoryCursor(save()).store.requests.size).to.equal(0);
    request("twice");
    expect(store.view.configByName("twice")).to.equal(undefined);
    const history = save();
    expect(new StoreHistoryCursor(history).store.requests.size).to.equal(1);
    expect(replayStoreHistory(history)).to.deep.include({ difference: undefined, history });
  });

  it("goes back as well as forwards", () => {
    const { store, tape: recorder, run, save } = recordStore();
    recorder.restart(store);
    for (const command of [initCluster(), createConfig("a"), createConfig("b")]) run(command);
    const cursor = new StoreHistoryCursor(save());
    const sizes = [3, 2, 0, 3].map((index) => cursor.at(index).view.configs.size);
    expect(sizes).to.deep.equal([2, 1, 0, 2]);
  });

  it("is cut where the digest differs", () => {
    const { store, tape: recorder, run, save } = recordStore();
    recorder.restart(store);
    for (const command of [initCluster(), createConfig("a"), createConfig("b")]) run(command);
    const history = save();
    history.entries[1].digest = "other";
    const { commands, difference } = replayStoreHistory(history);
    expect(commands).to.have.length(1);
    expect(difference).to.match(/^entry 2 \(create-config a\) gives the digest \w+, not other$/);
  });

  it("names the command after which an invariant of the store is broken", () => {
    const { store, tape: recorder, run, save } = recordStore();
    for (const command of [initCluster(), createService("web")]) run(command);
    Object(store.view.services.list()[0]).taskIndex = 99;
    recorder.restart(store);
    run(createConfig("a"));
    const [marker] = replayStoreHistory(save()).commands[0]?.markers ?? [];
    expect(marker?.text).to.match(/^the store is wrong: .*versions out of order/);
  });

  it("holds two stretches at most", () => {
    const { store, tape: recorder, run, save } = recordStore();
    recorder.restart(store);
    run(initCluster());
    const data = new Uint8Array(HISTORY_BUFFER_BYTES_MAX / 8);
    for (let n = 0; n < 20; n += 1) {
      const command = createConfig(`c${n}`);
      run({ ...command, spec: { ...command.spec, data } });
    }
    const history = save();
    expect(history.entries).to.have.length(8 + 4);
    expect(replayStoreHistory(history).difference).to.equal(undefined);
  });

  it("saves the commands as they were, although stretches are dropped during the save", () => {
    const { store, tape: recorder, run } = recordStore();
    recorder.restart(store);
    run(initCluster());
    const fill = (prefix: string) => {
      for (let n = 0; n < 20; n += 1) {
        const command = createConfig(`${prefix}${n}`);
        const data = new Uint8Array(HISTORY_BUFFER_BYTES_MAX / 8).fill(n);
        run({ ...command, spec: { ...command.spec, data } });
      }
    };
    fill("a");
    const saving = recorder.save(Infinity);
    saving.next();
    fill("b");
    const { commands, difference } = replayStoreHistory({
      ...Object(runWorkToCompletion(saving)),
      version: "1",
    });
    expect(difference).to.equal(undefined);
    expect(commands.at(-1)?.text).to.equal("create-config a19");
  });
});

describe("what a recording hides", () => {
  /** Texts without a length limit that stay readable. They are names, paths and settings. */
  const READABLE = [
    ...["add", "aliases", "constraints", "dependsOn", "directory", "drop", "formerStoreKeys"],
    ...["generic", "groups", "hosts", "limits", "namespaces", "noCopy", "platforms", "reserved"],
    ...["slots", "source", "spread", "subpath", "sysctls", "target", "templating"],
  ];

  it("covers every text of a command that is not known to be harmless", () => {
    const open = new Set<string>();
    const walk = (schema: Record<string, never>, key: string): void => {
      const isBounded = Object(schema["pipe"]).length > 1;
      if (schema["type"] === "string" && !isBounded) open.add(key);
      for (const [name, item] of Object.entries(schema["entries"] ?? {})) walk(Object(item), name);
      const inner = [schema["wrapped"], schema["item"], schema["value"], schema["options"]].flat();
      for (const item of inner) if (typeof item === "object") walk(item, key);
    };
    walk(Object(commandEnvelopeSchema), "");
    expect([...open]).to.include.members(["env", "args", "compose"]);
    const shown = [...open].filter(
      (key) => !REDACTED_TEXT_FIELDS.has(key) && !REDACTED_MAP_FIELDS.has(key),
    );
    expect(shown.toSorted()).to.deep.equal(READABLE);
  });
});

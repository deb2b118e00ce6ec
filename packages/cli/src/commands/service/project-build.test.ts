import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { nameProjectSnapshot } from "../../local/project-snapshots.ts";
import { buildProject } from "./project-build.ts";

/** What builds ask Git. */
const READ = `git diff-index --quiet HEAD || echo changed
  git rev-parse HEAD --abbrev-ref HEAD --show-prefix --is-shallow-repository
  git describe --tags --always --dirty; git log --format=%H; git log --format=%s -- .
  git status --short; git submodule status --recursive -- .`;

/** What builds change. Installers of hooks set the path, or ask Git for it. */
const WRITE = `git submodule -q update --init --recursive
  hooks=$(git rev-parse --git-path hooks); echo exit >"$hooks/pre-commit"
  git config core.hooksPath .husky/_; git tag built; git branch -f other
  echo more >>a; git stash -q; echo new >new; git add new; git commit -qm built
  git submodule -q foreach --recursive 'git tag built; git gc -q --prune=now'
  git worktree prune; git gc -q --prune=now`;

const SETTINGS = `[core]
fsync = none
[user]
name = A
email = a@example.com
[protocol "file"]
allow = always
`;

describe("the build of a project in a Git repository", () => {
  const usual = process.env;
  let home = "";

  const sh = (directory: string, script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: join(home, directory), encoding: "utf8" });

  /** Everything in the user's directories. */
  const readFiles = (): string =>
    sh("user", "find . -type f -exec cksum {} + | sort; find . | sort");

  async function build(directory: string, script: string, snapshots = "snapshots") {
    const command = ["sh", "-ec", script];
    const project = {
      root: join(home, directory),
      member: "",
      isBundle: false,
      env: {},
      remedy: "",
    };
    const stateDir = join(home, snapshots);
    fs.mkdirSync(stateDir, { recursive: true });
    const snapshot = nameProjectSnapshot(stateDir, directory);
    const options = { snapshot, stateDir, quiet: true, what: "build" };
    // The notice would print the whole script.
    const { write } = process.stderr;
    process.stderr.write = () => true;
    try {
      return { snapshot, root: await buildProject({ ...project, command }, options) };
    } finally {
      process.stderr.write = write;
    }
  }

  async function expectIsolatedBuild(directory: string): Promise<void> {
    // The first status refreshes the index.
    const byHand = sh(directory, `git status >/dev/null; ${READ}`);
    const before = readFiles();

    const { snapshot, root } = await build(directory, `out=$(${READ}); ${WRITE}; echo "$out" >out`);
    expect(fs.readFileSync(join(root, "out"), "utf8")).to.equal(byHand);
    expect(readFiles()).to.equal(before);
    expect(sh(".", `find "${snapshot}" -name .git -type d`)).to.equal("");
  }

  before(function needGit() {
    if (spawnSync("git", ["--version"]).status !== 0) skip(this, "it needs git");
  });
  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skein-build-")));
    process.env = { PATH: usual["PATH"], HOME: home, GIT_CONFIG_NOSYSTEM: "1" };
    const files = {
      ".gitconfig": SETTINGS,
      "user/inner/a": "",
      "user/theme/a": "",
      "user/main/a": "",
      "user/main/.gitignore": "*.log\n",
      "user/main/.skeinignore": "data\n",
      "user/main/data": "",
      "user/main/caf\u00e9 menu": "",
      "user/main/apps/web/a": "",
      "user/main/apps/web/ignored.log": "",
    };
    for (const [path, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(home, path)), { recursive: true });
      fs.writeFileSync(join(home, path), text);
    }
    sh(
      "user",
      `ln -s ../../a main/apps/web/link
      for each in inner theme main; do (cd $each; git init -q; git add .; git commit -qm one) done
      cd main; git tag -am v1 v1; git pack-refs --all; echo two >a; git commit -qam two`,
    );
  });
  afterEach(() => {
    process.env = usual;
    fs.rmSync(home, { recursive: true });
  });

  const SUBMODULES = `cd theme; git submodule -q add ../inner; git commit -qm inner
    cd ../main; git submodule -q add ../theme; git commit -qm theme
    git submodule -q update --init --recursive`;

  const cases: Readonly<Record<string, readonly [setUp: string, project: string]>> = {
    "at the top": ["", "main"],
    "with edits": ["cd main; echo x >a; echo x >b; echo x >c; git add c; rm data", "main"],
    "in a subdirectory": ["", "main/apps/web"],
    "in a subdirectory with edits": ["cd main/apps/web; echo x >a; echo x >b", "main/apps/web"],
    "in a linked worktree": ["cd main; git worktree add -q ../linked v1", "linked"],
    "in a worktree of a bare repository": [
      "git clone -q --bare main bare; git -C bare worktree add -q ../linked",
      "linked/apps/web",
    ],
    "in a shallow clone": ['git clone -q --depth 1 "file://$PWD/main" shallow', "shallow"],
    "with submodules": [SUBMODULES, "main"],
    "with an edited submodule": [`${SUBMODULES}; echo x >theme/inner/a`, "main"],
    "with a submodule that is not checked out": [
      `${SUBMODULES}; git submodule -q deinit --all`,
      "main",
    ],
    "beside a submodule": [SUBMODULES, "main/apps/web"],
    "that is a submodule": [SUBMODULES, "main/theme"],
    "with a split index": ["git -C main update-index --split-index", "main"],
    "whose settings name its directories": [
      'cd main; git config core.hooksPath "$PWD/.git/hooks"; git config core.worktree "$PWD"',
      "main",
    ],
  };
  for (const [name, [setUp, project]] of Object.entries(cases)) {
    it(`reads what Git says by hand, and changes nothing: ${name}`, async () => {
      sh("user", setUp);
      await expectIsolatedBuild(join("user", project));
    });
  }

  it("changes nothing if a Git hook starts it", async () => {
    const gitDir = join(home, "user/main/.git");
    Object.assign(process.env, { GIT_DIR: gitDir, GIT_INDEX_FILE: join(gitDir, "index") });
    await expectIsolatedBuild("user/main");
  });

  it("is dirty if a file outside the project is edited", async () => {
    sh("user/main", "echo x >a");
    const { root } = await build("user/main/apps/web", "git describe --dirty >out");
    expect(fs.readFileSync(join(root, "out"), "utf8")).to.match(/^v1-1-g\w+-dirty\n$/);
  });

  it("finds no repository that only the cluster's directory is in", async () => {
    fs.mkdirSync(join(home, "plain"));
    const { root } = await build("plain", "git tag built 2>out || true", "user/main/state");
    expect(fs.readFileSync(join(root, "out"), "utf8")).to.include("not a git repository");
  });
});

/** `skein build`: an image from a Dockerfile, or from a Node.js app without one. */

import { splitAssignment } from "@skein/common/dockerfile/instructions";
import { BUILD_SECRETS_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { parseAssignments } from "@skein/common/image/config";
import * as v from "valibot";
import { generateNodeDockerfile } from "../../build/node-app.ts";
import type { ImageBuildOptions } from "../../build/request.ts";
import { formatSize } from "../../output/text.ts";
import { readBoundedFile, readTextFile } from "../../read-text.ts";
import { toImageName } from "../../stack/builds.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import { callApi, connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printText,
} from "../shared/target.ts";
import { buildImage, prepareBuild } from "./build-image.ts";
import { deriveNameFromDirectory } from "./push-bundle.ts";

type Flags = GlobalFlags &
  Pick<ImageBuildOptions, "file" | "target" | "network" | "platform" | "pull"> &
  Partial<Record<"tag" | "buildArg" | "label" | "secret" | "addHost", readonly string[]>> &
  Partial<Record<"cache" | "quiet" | "print" | "prune", boolean>>;

export const BUILD_ARG_OPTION = [
  "--build-arg <name[=value]>",
  "Set a build-time variable (repeatable)",
] as const;

export function addBuildCommand(program: SkeinCommand): void {
  program
    .subcommand("build [directory]", "Build an image from a Dockerfile or Node.js app")
    .option(
      "-t, --tag <name>",
      "Image name and tag (repeatable, default: the directory's name)",
      collectValues,
    )
    .option("-f, --file <file>", "Path of the Dockerfile, or - for standard input")
    .option(...BUILD_ARG_OPTION, collectValues)
    .option("--target <stage>", "Build stage to target (default: the last)")
    .option("--label <name=value>", "Set an image label (repeatable)", collectValues)
    .option(
      "--secret <secret>",
      "Expose a secret to RUN: id=NAME,src=FILE or id=NAME,env=VARIABLE",
      collectValues,
    )
    .option("--add-host <name:address>", "Add a host-to-IP mapping for RUN", collectValues)
    .option("--network <mode>", "Network for RUN instead of its own: host or none")
    .option("--platform <platform>", "Target platform, such as linux/arm64 (default: the node's)")
    .option("--no-cache", "Do not use the build cache")
    .option("--pull", "Always check for newer base images")
    .option("-q, --quiet", "Show the build output only on failure")
    .option("--print", "Print the Dockerfile instead of building")
    .option("--prune", "Clear the build cache instead of building")
    .examples("skein build -t app .", "skein build --target test --secret id=npmrc,src=.npmrc .")
    .run((directory: string | undefined, flags: Flags) => {
      return flags.prune === true ? prune(flags) : build(directory ?? ".", flags);
    });
}

async function build(directory: string, flags: Flags): Promise<void> {
  const tags = flags.tag ?? [toImageName(deriveNameFromDirectory(directory))];
  const options: ImageBuildOptions = {
    ...flags,
    ...(flags.file === "-"
      ? { file: undefined, inline: orFail(readTextFile("-"), "read the Dockerfile") }
      : {}),
    directory,
    tags,
    args: parseBuildArgs(flags.buildArg),
    labels: parseAssignments(flags.label ?? []),
    secrets: new Map(flags.secret?.map(readSecret)),
    hosts: flags.addHost,
    noCache: flags.cache === false,
  };
  if (flags.print === true) {
    // With `> Dockerfile`, the shell has just created an empty one.
    const dockerfile =
      prepareBuild(options).context.dockerfile || generateNodeDockerfile(options.directory);
    return flags.json === true ? printJson({ dockerfile }) : printText(dockerfile.trimEnd());
  }
  const { ID, Pinned } = await buildImage(
    await connectApi(flags, `build ${tags[0]}`),
    options,
    flags,
  );
  return flags.json === true ? printJson({ id: ID, image: Pinned }) : print(Pinned);
}

/** A name without a value takes the caller's variable, if that is set. */
export function parseBuildArgs(args: readonly string[] = []): Record<string, string> {
  const pairs = args
    .map(splitAssignment)
    .flatMap(([name, value = process.env[name]]) => (value === undefined ? [] : [[name, value]]));
  return Object.fromEntries(pairs);
}

function readSecret(text: string): readonly [string, Uint8Array] {
  const what = `read the secret ${text}`;
  const {
    id,
    source,
    src = source,
    env,
  } = Object.fromEntries(text.split(",").map(splitAssignment));
  if (!id)
    throw new CommandError(`Cannot ${what}: expected id=NAME,src=FILE or id=NAME,env=VARIABLE`);
  if (src !== undefined) return [id, orFail(readBoundedFile(src, BUILD_SECRETS_BYTES_MAX), what)];
  const value = process.env[env ?? id];
  if (value === undefined) throw new CommandError(`Cannot ${what}: ${env ?? id} is not set`);
  return [id, Buffer.from(value)];
}

async function prune(flags: Flags): Promise<void> {
  const what = "clear the build cache";
  const request = { method: "POST", path: "/build/prune", timeoutMs: 0 } as const;
  const response = await callApi(await connectApi(flags, what), request, what);
  const { SpaceReclaimed } = v.parse(v.object({ SpaceReclaimed: v.number() }), response);
  return flags.json === true ? printJson(response) : print(`${formatSize(SpaceReclaimed)} freed`);
}

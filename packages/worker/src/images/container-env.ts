/** Merges the environment of a container's first process. */
import {
  exposesPort,
  type ImageConfig,
  isBuiltBySkein,
  parseAssignments,
} from "@skein/common/image/config";
import type { RunImageSpec, RunSpec } from "../engine/engine.ts";
import { DEFAULT_SEARCH_PATH } from "../engine/process/resolve.ts";

type Variables = Readonly<Record<string, string>>;

export interface ContainerEnvInput {
  readonly spec: Pick<RunSpec, "env" | "terminal"> & {
    readonly image: Pick<RunImageSpec, "defaultEnv" | "mayOmitListenEnv">;
  };
  readonly config: ImageConfig;
  readonly hostname: string;
  readonly home: string;
}

/** An image that names its port knows where to listen, and may mean its database by both. */
function selectDefaults(image: ContainerEnvInput["spec"]["image"], config: ImageConfig): Variables {
  const { defaultEnv = {}, mayOmitListenEnv } = image;
  const { HOST: _host, PORT: port, ...rest } = defaultEnv;
  return mayOmitListenEnv && exposesPort(config, port) && !isBuiltBySkein(config)
    ? rest
    : defaultEnv;
}

/** Later layers win: Docker's defaults, Skein's defaults, the image, the task. */
export function buildContainerEnv({ spec, config, hostname, home }: ContainerEnvInput): Variables {
  const defaultEnv = selectDefaults(spec.image, config);
  const own = parseAssignments(config.config.Env ?? []);
  // The preload must not replace the image's options for Node.js, nor they the preload.
  const options = [own, defaultEnv].flatMap((layer) => layer["NODE_OPTIONS"] ?? []);
  return {
    PATH: DEFAULT_SEARCH_PATH,
    HOSTNAME: hostname,
    ...(spec.terminal === true && { TERM: "xterm" }),
    HOME: home,
    ...defaultEnv,
    ...own,
    ...(options.length > 0 && { NODE_OPTIONS: options.join(" ") }),
    ...spec.env,
  };
}

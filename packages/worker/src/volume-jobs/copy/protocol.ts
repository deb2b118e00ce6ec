/** What the agent and its copy process say to each other: JSON, one message a line. */
import type { Result } from "@skein/common/result";
import type { CaptureRequest } from "./interfaces.ts";

/** The descriptors of the copy process. The agent opens the files, so it need not see them. */
export const FD = { patchIn: 0, patchOut: 1, control: 3, indexIn: 4, indexOut: 5 } as const;

export type CaptureOrder = Pick<
  CaptureRequest,
  "root" | "volumes" | "mode" | "workDirectory" | "reserveBytes" | "maxPauseMs"
> & {
  readonly kind: "capture";
  readonly hasIndex: boolean;
  readonly writesIndex: boolean;
  readonly readsAll: boolean;
  readonly bootId: string | undefined;
};

export interface ApplyOrder {
  readonly kind: "apply";
  readonly directory: string;
  readonly isStream: boolean;
  readonly reserveBytes: number;
  /** False in a user namespace, which cannot set all attributes. */
  readonly isRealRoot: boolean;
}

/** The process's only argument. */
export type CopyOrder =
  | CaptureOrder
  | ApplyOrder
  | { readonly kind: "build-index"; readonly directory: string }
  | { readonly kind: "verify-patch" | "verify-index" };

export type CopyMessage =
  | { readonly kind: "progress"; readonly bytes: number }
  | { readonly kind: "freeze" | "thaw" }
  | { readonly kind: "result"; readonly result: Result<unknown, string> };

/** The answer to `freeze` and `thaw`. It has the inodes on which a write may be in flight. */
export type PauseAnswer = Result<readonly number[], string>;

/** The agent, as the copy process sees it. */
export interface CopyControl {
  ask(kind: "freeze" | "thaw"): PauseAnswer;
  /** Adds to the bytes done. Ends the process if the agent has gone. */
  onProgress(bytes: number): void;
}

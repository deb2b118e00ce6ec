/** Gives the runner the real handlers. They are loaded when a job first needs them. */
import { errorMessage } from "@skein/common/error-message";
import type { VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import type { JobHost, RunnableJob } from "../agent/volumes/job-runner.ts";
import type { JobContext, JobHandlers, Standbys, VolumeWriters } from "./interfaces.ts";

interface JobParts {
  readonly handlers: JobHandlers;
  readonly standbys: Pick<Standbys, "setSources">;
}

export interface JobHostDeps {
  readonly writers: Pick<VolumeWriters, "setLocks" | "waitUntilUnused">;
  load(): Promise<JobParts>;
}

export function createJobHost({ writers, load }: JobHostDeps): JobHost {
  let loading: Promise<JobParts> | undefined;
  let sources: readonly VolumeJobOf<"receive">[] = [];

  const getParts = async (): Promise<JobParts> => {
    loading ??= load();
    try {
      const parts = await loading;
      parts.standbys.setSources(sources);
      return parts;
    } catch (error) {
      loading = undefined;
      throw error;
    }
  };

  const run = async (job: RunnableJob, context: JobContext): Promise<VolumeJobResult> => {
    if (job.kind === "lock") {
      const unused = await writers.waitUntilUnused(job, context.signal);
      return unused.ok ? {} : { error: unused.error };
    }
    const { handlers } = await getParts();
    context.signal.throwIfAborted();
    // The compiler cannot relate the job's kind to the handler's.
    return handlers[job.kind](job as never, context);
  };

  return {
    setLocks: (jobs, done) => {
      const write = async (): Promise<void> => writers.setLocks(jobs);
      void write()
        .then(() => undefined, errorMessage)
        .then(done);
    },
    setSources: (jobs) => {
      sources = jobs;
      // If loading fails, the sender's job fails, and the next list tries again.
      if (jobs.length > 0 || loading !== undefined) getParts().catch(() => undefined);
    },
    run: (job, { onProgress, onEnd }) => {
      const abort = new AbortController();
      void run(job, { signal: abort.signal, onProgress })
        .catch((error: unknown) => ({ error: errorMessage(error) }))
        .then(onEnd);
      return { cancel: () => abort.abort() };
    },
  };
}

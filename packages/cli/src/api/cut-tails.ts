/** Marks the tail of an access log that a node may have cut without a word. */
import { formatLogGap } from "@skein/common/api/log-frame";
import type { LogBlockBatch, TaskLogBlock } from "./log-blocks.ts";

/** The longest tail of an access log. */
export const CUT_TAIL_LINES = 100_000;

const CAUSE =
  "older lines may be missing, because --tail gets at most 100,000 lines of an access log";

/** Its lines come one to a block. Call it before any filter. */
export async function* markCutTails(
  stream: AsyncIterable<LogBlockBatch>,
): AsyncGenerator<LogBlockBatch> {
  const counts = new Map<string, number>();
  const mark = (block: TaskLogBlock): readonly TaskLogBlock[] => {
    if (block.notice !== undefined) return [block];
    const count = (counts.get(block.nodeId) ?? 0) + 1;
    counts.set(block.nodeId, count);
    if (count !== CUT_TAIL_LINES) return [block];
    return [block, { ...block, stream: "stderr", notice: "lost", line: formatLogGap(CAUSE) }];
  };
  for await (const { blocks, watermark } of stream)
    yield { blocks: blocks.flatMap(mark), watermark };
}

/**
 * Collects items until the event loop has read all sockets that are ready. A write to a sleeping
 * process wakes it, which costs about as much as the write. Writes that follow each other closely
 * wake it once. libuv limits the reads of a turn, and so the size of a batch.
 */
export function batchPerTurn<Item>(flush: (items: readonly Item[]) => void): (item: Item) => void {
  const items: Item[] = [];
  const endTurn = (): void => flush(items.splice(0));
  return (item) => {
    if (items.push(item) === 1) setImmediate(endTurn);
  };
}

/**
 * Calls `work` for all items, `limit` at a time, and returns the results in order. After an error it begins no other item,
 * waits for those that have begun, and throws the error.
 */
export async function inParallel<Item, Result>(
  items: Iterable<Item>,
  limit: number,
  work: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const remaining = (function* () {
    let index = 0;
    for (const item of items) yield [item, index++] as const;
  })();
  const worker = async (): Promise<void> => {
    // Leaving the loop by an error ends the iterator, and with it the other workers.
    for (const [item, index] of remaining) results[index] = await work(item, index);
  };
  const ends = await Promise.allSettled(Array.from({ length: limit }, worker));
  const failed = ends.find((end) => end.status === "rejected");
  if (failed !== undefined) throw failed.reason;
  return results;
}

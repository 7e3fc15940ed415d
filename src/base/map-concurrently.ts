/**
 * Maps items in order, at most `limit` at a time. After a failure, it starts no more work, and waits for the rest, so that
 * the caller can clean up.
 *
 * @throws the error of the first item that failed
 */
export async function mapConcurrently<T, R>(
  items: readonly T[],
  limit: number,
  work: (item: T, index: number) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const errors = new Map<number, unknown>();
  const queue = items.entries();
  const drain = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (errors.size > 0) return;
      try {
        results[index] = await work(item, index);
      } catch (error) {
        errors.set(index, error);
      }
    }
  };
  await Promise.all(Array.from({ length: limit }, drain));
  if (errors.size > 0) throw errors.get(Math.min(...errors.keys()));
  return results;
}

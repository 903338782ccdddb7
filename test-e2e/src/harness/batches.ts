/** Calls `work` for each item, with at most `jobs` calls at a time. */
export async function inParallel<T>(
  items: readonly T[],
  jobs: number,
  work: (item: T, job: number) => Promise<unknown>,
): Promise<void> {
  const left = items.values()
  const runJob = async (job: number): Promise<void> => {
    for (const item of left) await work(item, job)
  }
  await Promise.all(range(jobs).map(runJob))
}

/** Yields the numbers below `count` in arrays of up to `size`. */
export function* batches(count: number, size: number): Generator<number[]> {
  for (let from = 0; from < count; from += size) yield range(Math.min(size, count - from), from)
}

export function range(length: number, from = 0): number[] {
  return Array.from({ length }, (_, at) => from + at)
}

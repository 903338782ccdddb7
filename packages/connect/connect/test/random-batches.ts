// Helpers to test that what a sink stores does not depend on batch boundaries or restarts.
import { assert, inject } from 'vitest'
import type { RecordToPut, SinkRun } from '../src/harness/run-sink.ts'
import type { SinkOffset } from '../src/record.ts'
import type { Draw } from './draw.ts'

/** Returns consecutive seeds. Their number is `count` multiplied by `MILLRACE_DEPTH`. */
export function batchSeeds(count: number): readonly number[] {
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  return Array.from({ length: count * inject('depth') }, (_, at) => first + at)
}

/**
 * Delivers the records in random batches to a series of sink tasks. Tasks crash at random, and each new task resumes at
 * the committed offsets.
 */
export async function putInRandomBatches(
  records: readonly RecordToPut[],
  draw: Draw,
  start: () => Promise<SinkRun>,
): Promise<void> {
  const maxSize = draw(0, 1) === 0 ? 8 : records.length
  const ends = new Map<string, number>()
  let uncommitted = records.map(({ partition = 0, ...record }, timestamp) => {
    const offset = ends.get(`${record.topic} ${partition}`) ?? 0
    ends.set(`${record.topic} ${partition}`, offset + 1)
    return { partition, timestamp, ...record, offset }
  })
  const commit = (offsets: readonly SinkOffset[]): void => {
    for (const { topic, partition, offset } of offsets)
      uncommitted = uncommitted.filter(
        (record) => record.topic !== topic || record.partition !== partition || record.offset >= offset,
      )
  }
  // Loop until everything is committed, because even a task that stops cleanly may leave records to its successor.
  for (let crashes = draw(0, 3); uncommitted.length > 0; crashes--) {
    assert(crashes >= -records.length, 'the sink commits no further offsets')
    await using run = await start()
    const left = uncommitted.slice(0, crashes > 0 ? draw(0, uncommitted.length) : undefined)
    while (left.length > 0) {
      await run.put(left.splice(0, draw(1, maxSize)))
      if (draw(1, 4) === 1) commit(await run.flush())
    }
    if (crashes > 0) await run.stop()
    else commit(await run.close())
  }
}

// Detects lost writes in a task's state, which is written without fsync. After a power failure, LevelDB skips the log
// pages that did not reach the disk, but still applies later pages. The stored offsets could then claim changes that
// are missing.
//
// To reveal such a gap, write N adds a marker entry N and deletes marker N - 1. The first write also adds marker 0,
// which is never deleted. An intact database therefore has two markers: 0 and the latest. A lost write leaves either an
// extra marker or no marker 0. Earlier library releases ignore the markers.
import type { Database, DatabaseChange } from '../world.ts'

/** This prefix cannot collide with the keys of a store, because no store has an empty name. */
const PREFIX = '\0write '

/** Returns the changes that link a write to the one before it. Writes are numbered from 1. */
export function linkWrite(number: number): DatabaseChange[] {
  const empty = Buffer.alloc(0)
  return [
    [Buffer.from(PREFIX + number), empty],
    [Buffer.from(PREFIX + (number - 1)), number === 1 ? empty : null],
  ]
}

/**
 * Returns the sequence number of the last write. Rejects with the code `LEVEL_CORRUPTION` if an earlier write was lost.
 */
export async function countWrites(database: Database): Promise<number> {
  const entries = await database.entries({ gte: Buffer.from(PREFIX), lt: Buffer.from(`${PREFIX}:`), limit: 3 })
  const [first = 0, last = 0] = entries.map(([key]) => Number(key.toString().slice(PREFIX.length)))
  if (first === 0 && entries.length <= 2) return last
  throw Object.assign(new Error('some of its writes did not reach the disk'), { code: 'LEVEL_CORRUPTION' })
}

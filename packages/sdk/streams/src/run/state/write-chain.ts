// The state is written without fsync. After a power failure, LevelDB skips the pages of its log that did not reach the
// disk and applies the later ones, so the stored position could cover changes that are missing.
//
// To reveal such a gap, each write adds an entry with its number and deletes the entry of the write before it. The
// first write also adds the entry 0, which stays. A gap therefore leaves a third entry behind, or takes the entry 0
// with it. Earlier releases ignore these entries.
import type { Database, DatabaseChange } from '../world.ts'

/** No store has an empty name. */
const PREFIX = '\0write '

/** Returns the changes that link a write to the one before it. Writes are numbered from 1. */
export function linkWrite(number: number): DatabaseChange[] {
  const empty = Buffer.alloc(0)
  return [
    [Buffer.from(PREFIX + number), empty],
    [Buffer.from(PREFIX + (number - 1)), number === 1 ? empty : null],
  ]
}

/** Resolves with the number of the last write. It rejects with the code `LEVEL_CORRUPTION` if an earlier one is lost. */
export async function countWrites(database: Database): Promise<number> {
  const entries = await database.entries({ gte: Buffer.from(PREFIX), lt: Buffer.from(`${PREFIX}:`), limit: 3 })
  const [first = 0, last = 0] = entries.map(([key]) => Number(key.toString().slice(PREFIX.length)))
  if (first === 0 && entries.length <= 2) return last
  throw Object.assign(new Error('some of its writes did not reach the disk'), { code: 'LEVEL_CORRUPTION' })
}

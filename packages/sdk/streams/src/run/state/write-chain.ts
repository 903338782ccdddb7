// Detects lost writes. The state is written without fsync. After a power failure, LevelDB skips the log pages that did
// not reach the disk but applies later ones, so the stored position could cover missing changes.
//
// To reveal such a gap, each write adds a numbered entry and deletes the previous write's entry. The first write also
// adds a permanent entry 0. After a gap, there is either a third entry or no entry 0. Earlier releases ignore these
// entries.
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
 * Resolves with the number of the last write. It rejects with the code `LEVEL_CORRUPTION` if an earlier one is lost.
 */
export async function countWrites(database: Database): Promise<number> {
  const entries = await database.entries({ gte: Buffer.from(PREFIX), lt: Buffer.from(`${PREFIX}:`), limit: 3 })
  const [first = 0, last = 0] = entries.map(([key]) => Number(key.toString().slice(PREFIX.length)))
  if (first === 0 && entries.length <= 2) return last
  throw Object.assign(new Error('some of its writes did not reach the disk'), { code: 'LEVEL_CORRUPTION' })
}

import { bug, type PlantedBug } from './bug.ts'

/** Restricts the search to the plans in which this limit is small. */
const withSmall = (limit: string, planted: PlantedBug): PlantedBug => ({ ...planted, with: limit })

/** Bugs that show only when a limit is reached. */
export const LIMIT_BUGS: readonly PlantedBug[] = [
  withSmall(
    'tailCacheBytes',
    bug('the tail cache grows instead of removing its oldest appends', [
      'cluster/storage/src/segment/tail-cache.ts',
      'while (this.free.length === 0 && this.allocated + this.slabBytes > this.limitBytes && this.evictOldest());',
      '',
    ]),
  ),
  withSmall(
    'metadataHistoryBytes',
    bug('the history of the metadata keeps a large buffer for each small entry', [
      'cluster/controller/src/history.ts',
      'payload: detachedBytes(payload)',
      'payload: Buffer.concat([payload], 65_536).subarray(0, payload.length)',
    ]),
  ),
  withSmall(
    'raftTailBytes',
    bug('Raft entries that were removed from memory stay in their array', [
      'cluster/raft/src/entry-tail.ts',
      'this.#entries[this.#head++] = null',
      'this.#head++',
    ]),
  ),
]

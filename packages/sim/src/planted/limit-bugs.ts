import { bug, type PlantedBug } from './bug.ts'

/** Lets the search run only the plans in which this limit is small. */
const withSmall = (limit: string, planted: PlantedBug): PlantedBug => ({ ...planted, with: limit })

/** Bugs that show only when a limit is reached. */
export const LIMIT_BUGS: readonly PlantedBug[] = [
  withSmall(
    'tailCacheBytes',
    bug('the tail cache grows instead of removing its oldest appends', [
      'storage/src/segment/tail-cache.ts',
      'while (this.free.length === 0 && this.allocated + this.slabBytes > this.limitBytes && this.evictOldest());',
      '',
    ]),
  ),
]

import type { Clock, ObjectPage, Uuid } from '@millrace/base'
import { parseObjectKey, parseObjectName, TOPICS_PREFIX } from '../format/keys.ts'
import type { TieredPartition } from '../format/types.ts'
import { perform, type Job, type Task } from './task.ts'

/** Object counts, by topic ID and partition number. */
type Counts = Map<Uuid, (number | undefined)[]>

/**
 * The number of objects under a partition's prefix, according to a listing that began at `listedUs`. Null if they were
 * not counted.
 */
export interface PrefixCount {
  readonly objects: number | null
  readonly listedUs: number
}

/**
 * Counts the objects of all partitions with a single bucket listing. Idle partitions use these counts to check for
 * garbage, instead of each listing the bucket.
 */
export class Inventory implements Job {
  readonly action = 'count the objects in remote storage'
  private readonly clock: Pick<Clock, 'monotonicUs'>
  private readonly maxPages: () => number
  private counts: Counts | null = null
  private listedUs = -Infinity
  private wantedUs = -Infinity

  /** A listing is abandoned after `maxPages` pages, because listing each partition separately is then cheaper. */
  constructor(clock: Pick<Clock, 'monotonicUs'>, maxPages: () => number) {
    this.clock = clock
    this.maxPages = maxPages
  }

  /**
   * Returns a partition's object count from the last listing. If that listing began before `sinceUs`, schedules a new
   * listing and returns null.
   */
  request({ topicId, partition }: TieredPartition, sinceUs: number): PrefixCount | null {
    const { counts, listedUs } = this
    this.wantedUs = Math.max(this.wantedUs, sinceUs)
    return listedUs < sinceUs ? null : { objects: counts && (counts.get(topicId)?.[partition] ?? 0), listedUs }
  }

  due(): 'topicCleanup' | null {
    return this.listedUs < this.wantedUs ? 'topicCleanup' : null
  }

  *run(): Task {
    const beganUs = this.clock.monotonicUs()
    this.counts = yield* this.count()
    this.listedUs = beganUs
  }

  private *count(): Task<Counts | null> {
    const counts: Counts = new Map()
    let cursor: string | null = null
    for (let pages = this.maxPages(); pages > 0; pages--) {
      const page: ObjectPage = yield* perform({ kind: 'list', query: { prefix: TOPICS_PREFIX, cursor } })
      for (const { key } of page.objects) {
        const object = parseObjectKey(key)
        if (object === null || parseObjectName(object.name) === null) continue
        const partitions = counts.get(object.topicId) ?? []
        partitions[object.partition] = (partitions[object.partition] ?? 0) + 1
        counts.set(object.topicId, partitions)
      }
      cursor = page.cursor
      if (cursor === null) return counts
    }
    return null
  }
}

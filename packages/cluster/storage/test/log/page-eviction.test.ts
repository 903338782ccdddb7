import { overrideLimits } from '@millrace/base'
import { beforeEach, describe, expect, it } from 'vitest'
import { DEFAULT_LOG_CONFIG, type LogConfig } from '../../src/index.ts'
import { batchAt, createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const KEPT = 8000
const STEP = KEPT / 4

beforeEach(() => {
  const limits = overrideLimits({ largeAppendBytes: 1, followerCachedBytes: KEPT })
  return () => limits[Symbol.dispose]()
})

/** Creates a log that syncs its segment after each append. */
function follower(config: LogConfig = DEFAULT_LOG_CONFIG) {
  const opened = openDirectory(new SimWorld(1))
  const { log } = createLog(opened, config)
  const { world } = opened
  world.run(20_000_000)
  const growTo = (size: number, appended = () => log.evictOldPages()): void => {
    while (log.sizeBytes < size) {
      log.append([batchAt({ at: log.endOffset, bytes: 900 })], 0, true)
      appended()
      world.run(20_000)
    }
  }
  return { disk: world.disk, log, growTo }
}

describe('the eviction of old pages', () => {
  it('drops each page once, and keeps the start and the end of the segment', () => {
    const { disk, growTo } = follower()
    growTo(KEPT + 4 * STEP)
    expect(disk.evicted).toEqual([1, 2, 3].map((step) => ({ from: step * STEP, to: (step + 1) * STEP })))
  })

  it('keeps pages until their sync has finished', () => {
    const { disk, growTo } = follower()
    disk.hangs = (operation) => operation === 'sync'
    growTo(2 * KEPT)
    expect(disk.evicted).toEqual([])
    disk.hangs = () => false
    disk.resume()
    growTo(2 * KEPT + STEP)
    expect(disk.evicted.at(-1)?.to).toBe(KEPT + STEP)
  })

  it('leaves the older pages of a former leader alone', () => {
    const { disk, log, growTo } = follower()
    growTo(5 * KEPT, () => {})
    log.evictOldPages()
    expect(disk.evicted).toEqual([{ from: 3 * KEPT, to: 4 * KEPT }])
  })

  it('keeps the pages that compaction will read', () => {
    const { disk, growTo } = follower({ ...DEFAULT_LOG_CONFIG, cleanupPolicy: ['compact'] })
    growTo(2 * KEPT)
    expect(disk.evicted).toEqual([])
  })
})

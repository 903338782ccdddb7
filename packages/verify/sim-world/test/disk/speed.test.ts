import type { Done } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Bench } from './fixture.ts'

const PAGE = 4096
/** At this speed, transferring a page takes 1 ms, and every request takes at least 2 ms. */
const SPEED = { bytesPerSecond: 1000 * PAGE, iops: 500, latencyUs: 1000, cacheBytes: 20 * PAGE }
const pages = (count: number): Uint8Array => new Uint8Array(count * PAGE)

type Call = (done: Done<unknown>) => void

function limited(): { bench: Bench; timesMs: (...calls: Call[]) => number[] } {
  const bench = new Bench('speed', { faults: { delayMinUs: 0, delayMeanUs: 0 } })
  for (const path of ['/a', '/b']) {
    bench.put(`${path}/old`, pages(100))
    bench.storage.setSpeed(SPEED, path)
  }
  const timesMs = (...calls: Call[]): number[] => {
    const { nowUs } = bench.schedule
    const times: number[] = []
    calls.forEach((call, at) => call(() => (times[at] = (bench.schedule.nowUs - nowUs) / 1000)))
    while (bench.step());
    return times
  }
  return { bench, timesMs }
}

describe('a disk with a limited speed', () => {
  it('sends dirty pages once, with their sync, and delays later requests of the same disk only', () => {
    const { bench, timesMs } = limited()
    const file = bench.file('/a/new', 'create')
    file.appendBlocking([pages(50)])
    const sync: Call = (done) => file.sync(done)
    const commit =
      (path: string): Call =>
      (done) =>
        bench.file(path, 'overwrite').writeAt(0, [pages(1)], done)
    expect(timesMs(commit('/a/old'), (done) => file.read(0, pages(50), done))).toEqual([3, 0])
    expect(timesMs(sync, sync, commit('/a/old'), commit('/b/old'))).toEqual([51, 53, 55, 3])
  })

  it('reads only the pages that are not cached', () => {
    const { bench, timesMs } = limited()
    const file = bench.file('/a/old', 'read')
    const readMs = (first: number, count: number): number[] =>
      timesMs((done) => file.read(first * PAGE, pages(count), done))
    expect([readMs(0, 10), readMs(0, 10), readMs(5, 10)].flat()).toEqual([11, 0, 6])
    expect([readMs(50, 20), readMs(0, 10)].flat()).toEqual([21, 11])
  })

  it('queues the writes of the Raft store, too', () => {
    const { bench, timesMs } = limited()
    const store = bench.store('/a/raft')
    const read: Call = (done) => bench.file('/a/old', 'read').read(0, pages(100), done)
    const vote: Call = (done) => store.write({ token: 1, hardState: { term: 1, votedFor: null } }, done)
    expect(timesMs(read, vote)).toEqual([101, 103])
  })
})

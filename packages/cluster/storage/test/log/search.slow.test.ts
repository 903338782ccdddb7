import type { Codec } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { computeCrc, encodeBatch, setBaseOffset, setMaxTimestamp, setLogAppendTime } from '@millrace/records'
import type { PartitionLog, TimestampHit } from '../../src/index.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { batchAt, createLog, type Opened, openDirectory, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const T0 = 1_700_000_000_000

interface Known {
  readonly offset: number
  readonly timestamp: number
}

/** A log with timestamps in no order, and its records. */
function unorderedLog(seed: number): Opened & { log: PartitionLog; records: Known[] } {
  const random = new TestRandom(seed)
  const opened = openDirectory(new SimWorld(seed), { tailCacheBytes: 0 })
  const { log } = createLog(opened)
  const records: Known[] = []
  const codecs: Codec[] = ['none', 'none', 'gzip', 'snappy', 'lz4', 'zstd']
  for (let i = 0; i < 150; i++) {
    const count = 1 + random.below(4)
    const times = Array.from({ length: count }, () => T0 + i * 100 + random.below(1500))
    const value = new Uint8Array(50 + random.below(300))
    random.fill(value)
    const batch = encodeBatch(
      times.map((timestamp) => ({ timestamp, key: null, value })),
      { codec: codecs[random.below(codecs.length)]!, leaderEpoch: Math.floor(i / 50) },
    )
    setBaseOffset(batch, 0, log.endOffset)
    times.forEach((timestamp, at) => records.push({ offset: log.endOffset + at, timestamp }))
    log.append([batch], T0)
  }
  return { ...opened, log, records }
}

function search({ world }: Opened, log: PartitionLog, timestamp: number): Known | null {
  const hit = world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(timestamp, done))
  return hit === null ? null : { offset: hit.offset, timestamp: hit.timestamp }
}

describe('a search by time', () => {
  it('finds the same record as a scan of all records, with every codec', () => {
    for (let seed = 1; seed < 8; seed++) {
      const opened = unorderedLog(seed)
      const { log, records } = opened
      for (let time = T0 - 500; time < T0 + 17_000; time += 371)
        expect(search(opened, log, time)).toEqual(records.find(({ timestamp }) => timestamp >= time) ?? null)
      const latest = opened.world.awaitCall<TimestampHit | null>((done) => log.maxTimestamp(done))
      const max = Math.max(...records.map(({ timestamp }) => timestamp))
      expect(latest).toMatchObject(records.find(({ timestamp }) => timestamp === max)!)
      expect(latest?.leaderEpoch).toBe(log.epochEnd(5)?.epoch)
    }
  })

  it('is correct after restarts, after a truncation, and with a log start inside a batch', () => {
    const opened = unorderedLog(3)
    let { log } = opened
    log.truncate(250)
    log.checkpointHighWatermark(200)
    log.advanceLogStart(101)
    opened.world.awaitCall<void>((done) => opened.directory.close(done))
    const again = openDirectory(new SimWorld(9, opened.world.disk), { tailCacheBytes: 0 })
    log = again.found.logs[0]!
    const records = opened.records.filter(({ offset }) => offset >= 101 && offset < log.endOffset)
    for (let time = T0; time < T0 + 17_000; time += 511)
      expect(search(again, log, time)).toEqual(records.find(({ timestamp }) => timestamp >= time) ?? null)
  })

  it('does not find deleted records, which may be the newest ones', () => {
    const times = [2000, 1000, 500, 1500, 1400, 1300]
    const newestFrom = (start: number): Known | undefined =>
      times
        .map((timestamp, offset) => ({ offset, timestamp }))
        .slice(start)
        .sort((a, b) => b.timestamp - a.timestamp)[0]
    for (const codec of ['none', 'gzip'] as const)
      for (const perBatch of [1, 2, 3, 6])
        for (let start = 0; start < times.length; start++) {
          const opened = openDirectory(new SimWorld(1))
          const { log } = createLog(opened)
          for (let at = 0; at < times.length; at += perBatch) {
            const records = times.slice(at, at + perBatch).map((timestamp) => ({ timestamp, key: null, value: null }))
            log.append([encodeBatch(records, { codec, leaderEpoch: 0, baseOffset: at })], 0)
          }
          log.advanceLogStart(start)
          const newest = opened.world.awaitCall<TimestampHit | null>((done) => log.maxTimestamp(done))
          expect(newest).toMatchObject(newestFrom(start)!)
          for (const time of [0, 600, 1350, 1450, 1800, 2500]) {
            const offset = times.findIndex((timestamp, at) => at >= start && timestamp >= time)
            const found = offset < 0 ? null : { offset, timestamp: times[offset]! }
            expect(search(opened, log, time)).toEqual(found)
          }
        }
  })

  it('leaves no deleted file open if retention removes the segment meanwhile', () => {
    for (let delayUs = 0; delayUs < 4_000; delayUs += 100) {
      const opened = openDirectory(new SimWorld(delayUs + 1), { tailCacheBytes: 0 })
      const { world, directory } = opened
      const { log } = createLog(opened, { ...SMALL, retentionBytes: 4096 })
      for (let at = 0; at < 100; at++) log.append([batchAt({ at, bytes: 320, timestamp: T0 + at })], T0)
      world.run(10_000_000)
      const hits: (TimestampHit | null)[] = []
      log.offsetForTimestamp(T0 + 5, (_, hit) => hits.push(hit))
      world.run(delayUs)
      log.applyRetention(100, T0)
      world.run(10_000_000)
      expect(hits).toHaveLength(1)
      directory.delete(log)
      world.run(10_000_000)
      expect([delayUs, (log as SegmentedLog).deps.files.count]).toEqual([delayUs, 0])
    }
  })

  it('does not skip records that are appended to a segment while it is searched, just before a roll', () => {
    const before = openDirectory(new SimWorld(1))
    createLog(before).log.append([batchAt({ at: 0, timestamp: T0 })], T0)
    before.world.awaitCall<void>((done) => before.directory.close(done))
    const { world, found } = openDirectory(new SimWorld(2, before.world.disk))
    const log = found.logs[0] as PartitionLog
    log.configure(SMALL)
    const hit = world.awaitCall<TimestampHit | null>((done) => {
      log.offsetForTimestamp(T0 + 5, done)
      for (const at of [1, 2])
        world.timers.after(0, () => log.append([batchAt({ at, bytes: 3000, timestamp: T0 + 10 })], T0))
    })
    expect(hit?.offset).toBe(1)
  })

  it('of an empty log, or one without timestamps, finds nothing', () => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened)
    expect([search(opened, log, 0), opened.world.awaitCall((done) => log.maxTimestamp(done))]).toEqual([null, null])
    const batch = encodeBatch([{ timestamp: -1, key: null, value: null }], { leaderEpoch: 0 })
    log.append([batch], T0)
    expect([search(opened, log, 0), opened.world.awaitCall((done) => log.maxTimestamp(done))]).toEqual([null, null])
  })

  it('finds records in compressed batches without a timestamp in the header, as earlier versions stored them', () => {
    const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { log } = createLog(opened, { ...SMALL, segmentBytes: 1 << 20 })
    const records: Known[] = []
    for (let i = 0; i < 40; i++) {
      const times = [0, 300, 700].map((ms) => T0 + i * 1000 + ms)
      times.forEach((timestamp) => records.push({ offset: records.length, timestamp }))
      const batch = encodeBatch(
        times.map((timestamp) => ({ timestamp, key: null, value: new Uint8Array(200) })),
        { codec: 'gzip', leaderEpoch: 0, baseOffset: i * 3 },
      )
      setMaxTimestamp(batch, 0, -1)
      log.append([batch], T0)
    }
    for (let time = T0 - 500; time <= T0 + 39_000; time += 250)
      expect(search(opened, log, time)).toEqual(records.find(({ timestamp }) => timestamp >= time))
  })

  it('finds the first offset of a batch of log-append time', () => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, SMALL)
    for (let i = 0; i < 3; i++) {
      const batch = encodeBatch(
        Array.from({ length: 3 }, () => ({ timestamp: 5, key: null, value: null })),
        { leaderEpoch: 0 },
      )
      setBaseOffset(batch, 0, i * 3)
      setLogAppendTime(batch, 0, T0 + i)
      log.append([batch], T0)
    }
    expect(search(opened, log, T0 + 1)).toEqual({ offset: 3, timestamp: T0 + 1 })
  })

  describe('in a damaged log', () => {
    const FIRST = '/data/topic-0/00000000000000000000.log'
    /** The file position of the second batch. */
    const SECOND = batchAt({ at: 0, bytes: 200 }).length

    /** Creates a log with several segments, closes it, applies `damage` to the file at `path`, and reopens the log. */
    function damaged(path: string, damage: (content: Uint8Array) => void): Opened & { log: PartitionLog } {
      const opened = openDirectory(new SimWorld(5), { tailCacheBytes: 0 })
      const { log } = createLog(opened)
      for (let i = 0; i < 60; i++) log.append([batchAt({ at: i, bytes: 200, timestamp: T0 + i })], T0)
      opened.world.awaitCall<void>((done) => opened.directory.close(done))
      const content = Uint8Array.from(opened.world.disk.file(path).content)
      damage(content)
      opened.world.disk.put(path, content)
      const again = openDirectory(new SimWorld(6, opened.world.disk), { tailCacheBytes: 0 })
      return { ...again, log: again.found.logs[0]! }
    }

    it.each<[string, (content: Uint8Array) => void]>([
      ['where a batch should begin', (content) => content.fill(0, 0, 512)],
      ['in the timestamp of a batch that it would skip', (content) => void (content[35]! ^= 0x80)],
      ['in the offset of a batch', (content) => void (content[SECOND + 7]! ^= 0x08)],
      ['in the epoch of a batch', (content) => void (content[SECOND + 15]! ^= 0x04)],
    ])('%s does not skip the damage: it fails, and the log is quarantined', (_, damage) => {
      const opened = damaged(FIRST, damage)
      expect(() => search(opened, opened.log, T0 + 1)).toThrow('EIO')
      expect(opened.log.quarantined).toContain(FIRST)
    })

    it('is not affected by damage after the matching record', () => {
      const opened = damaged(FIRST, (content) => content.fill(0, content.length - 512))
      expect(search(opened, opened.log, T0 + 1)).toEqual({ offset: 1, timestamp: T0 + 1 })
      expect(opened.log.quarantined).toBeNull()
    })

    it('rebuilds an index that does not point to a batch', () => {
      const opened = damaged(FIRST.replace('.log', '.index'), (content) => void (content[7]! += 3))
      expect(search(opened, opened.log, T0 + 2)).toEqual({ offset: 2, timestamp: T0 + 2 })
      expect(opened.log.quarantined).toBeNull()
    })
  })

  it('returns the first offset of a batch that cannot be decompressed', () => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, SMALL)
    const batch = encodeBatch([{ timestamp: T0, key: null, value: new Uint8Array(100) }], {
      codec: 'gzip',
      leaderEpoch: 0,
    })
    batch.fill(7, 61)
    new DataView(batch.buffer, batch.byteOffset).setUint32(17, computeCrc(batch, 0))
    log.append([batch], T0)
    expect(search(opened, log, T0)).toEqual({ offset: 0, timestamp: T0 })
  })
})

describe('a search by time on a full disk', () => {
  it('finds what the segment has, and fails for records that are not in it yet', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world } = opened
    const { log } = createLog(opened)
    for (let at = 0; at < 5; at++) log.append([batchAt({ at, timestamp: 1000 + at })], 0)
    world.run(2_000_000)
    log.append([batchAt({ at: 5, timestamp: 2000 })], 0)
    world.disk.fault = (operation) => (/append|write/.test(operation) ? 'ENOSPC' : undefined)
    const find = (timestamp: number): TimestampHit | null =>
      world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(timestamp, done))
    expect(find(1003)?.offset).toBe(3)
    expect(() => find(1500)).toThrow('ENOSPC')
  })
})

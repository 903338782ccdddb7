import { overrideLimits } from '@millrace/base'
import { CALM_BUCKET } from '@millrace/sim-world'
import { beforeEach, describe, expect, it } from 'vitest'
import { objectKey } from '../../src/format/keys.ts'
import type { RemoteSegment } from '../../src/format/types.ts'
import { CACHE, consume, DISK_FAULTS, ModelLog, Rig } from './rig.ts'

let rig: Rig
let log: ModelLog

beforeEach(() => {
  const limits = overrideLimits({ remoteBlockBytes: 400, remoteChunkBytes: 2000, remoteChunkMemoryBytes: 12_000 })
  rig = new Rig()
  log = new ModelLog(rig).upload(50).upload(50).upload(50)
  return () => limits[Symbol.dispose]()
})

/** Returns the number of errors. */
function readAll(logs: readonly ModelLog[] = [log]): number {
  const consumers = logs.map((one) => consume(rig, one))
  rig.until(() => consumers.every(({ isDone }) => isDone))
  return consumers.reduce((sum, { errors }) => sum + errors, 0)
}

const downloaded = (): number => rig.reader.status().downloadedBytes

describe('downloads', () => {
  it('are shared by all readers, and a later one reads from the disk', () => {
    rig.useDisk(1e6)
    readAll([log, log, log])
    rig.bucket.outage('hangs', 1e9)
    readAll()
    const { bytes } = log.head
    expect(rig.reader.status()).toMatchObject({ downloadedBytes: bytes, cacheBytes: bytes, servedBytes: 4 * bytes })
  })

  it.each([0, 5000])(
    'are not repeated when 30 readers share one chunk of memory and %i bytes of disk',
    (cacheBytes) => {
      using _ = overrideLimits({
        remoteChunkMemoryBytes: 1,
        remoteIndexBytes: 1,
        remoteQueueEntries: 16,
        remoteReadAheadChunks: 0,
      })
      rig.useDisk(cacheBytes)
      const logs = Array.from({ length: 30 }, (__, at) => new ModelLog(rig, at + 1).upload(20))
      readAll(logs)
      expect(downloaded()).toBe(logs.reduce((sum, { head }) => sum + head.bytes, 0))
    },
  )

  it('run ahead of a sequential reader into the next segment, but not after a single read', () => {
    const { endOffset } = log.segments[0] as RemoteSegment
    const readOnce = (offset: number): void => {
      rig.until(() => rig.reader.prepare(log, offset))
      rig.reader.read(log, { offset, maxBytes: 1 }, () => {})
      rig.time.pass(1000)
    }
    rig.useDisk(1e6)
    readOnce(0)
    expect(rig.reader.status().downloadedChunks).toBe(1)
    readOnce(endOffset - 1)
    expect(rig.reader.status().downloadedChunks).toBe(6)
    expect(rig.reader.prepare(log, endOffset)).toBe(true)
  })

  it('keep to the rate, which may change', () => {
    rig.bytesPerSecond = 1000
    const consumer = consume(rig, log)
    rig.time.pass(20_000)
    expect(downloaded()).toBeGreaterThan(18_000)
    expect(downloaded()).toBeLessThan(24_000)
    rig.bytesPerSecond = 1
    rig.time.pass(5000)
    rig.bytesPerSecond = 1e9
    rig.until(() => consumer.isDone, 3)
  })

  it('are not blocked for ever by a client that asks and never reads', () => {
    using _ = overrideLimits({ remoteChunkMemoryBytes: 1 })
    const ask = (): void => void [rig.reader.prepare(log, 0), rig.time.after(100_000, ask)]
    ask()
    expect(readAll([new ModelLog(rig, 1).upload(20)])).toBe(0)
  })

  it('progress while the manifest is replaced twenty times a second', () => {
    rig.bucket.faults = { ...CALM_BUCKET, delayMeanUs: 30_000 }
    const replace = (): void => void [log.commit(), rig.time.after(50_000, replace)]
    replace()
    expect([readAll(), rig.reader.status().failures]).toEqual([0, 0])
  })
})

describe('a bad object', () => {
  it.each([
    ['missing segment', 'segment', null],
    ['corrupt record', 'segment', 70],
    ['corrupt index', 'segment', -60],
    ['missing manifest', 'manifest', null],
    ['corrupt manifest', 'manifest', -20],
  ])('stops its readers with few errors and one log line, until it is repaired: %s', (_, kind, at) => {
    const { objects } = rig.bucket
    const segment = log.segments[1] as RemoteSegment
    const key = objectKey(log, kind === 'segment' ? segment.name : (log.head.manifest as string))
    const intact = objects.get(key) as Uint8Array
    if (at === null) objects.delete(key)
    else objects.set(key, intact.with(at, (intact.at(at) as number) ^ 1))
    const consumer = consume(rig, log)
    rig.time.pass(9000)
    expect(consumer.offset).toBe(kind === 'segment' ? segment.baseOffset : 0)
    expect(consumer.errors).toBeGreaterThan(2)
    expect(rig.reader.status().failures).toBeLessThan(10)
    expect(rig.reader.status().lastError?.message).toContain(key)
    expect(rig.world.log.lines).toMatchObject([{ level: 'error' }])
    objects.set(key, intact)
    rig.until(() => consumer.isDone, 7)
  })

  it('that hangs fails a search at its deadline', () => {
    rig.bucket.outage('hangs', 1e9)
    const result = rig.wait((done) => rig.reader.offsetForTimestamp(log, 0, done))
    expect(String(result)).toContain('no result within 10000 ms')
  })
})

describe('the disk cache', () => {
  it('removes its own files at the start, and no others', () => {
    rig.wait<void>((done) => rig.disk.mkdir(CACHE, done))
    for (const name of ['millrace-1-5.chunk', 'millrace-11-5.chunk', 'notes'])
      rig.disk.openNow(`${CACHE}/${name}`, 'create')
    rig.useDisk(0)
    rig.time.pass(10)
    expect(rig.files().map(({ name }) => name)).toEqual(['millrace-11-5.chunk', 'notes'])
    expect(rig.time.pendingTimers).toBe(0)
  })

  it.each(DISK_FAULTS)('does not stop reads on a disk with the fault "%s"', (fault) => {
    rig.useDisk(1e6)
    readAll()
    rig.disk.fault = fault
    log.upload(50)
    expect(readAll()).toBe(fault === 'hangs' ? 1 : 0)
    expect(rig.reader.status().cacheFailures).toBeGreaterThan(0)
    rig.disk.fault = null
    rig.time.pass(11_000)
    readAll()
    expect(rig.reader.status().cacheBytes).toBeGreaterThan(0)
  })

  it('gives its space back when the logs need it', () => {
    rig.useDisk(1e6)
    readAll()
    expect(rig.files()).not.toEqual([])
    rig.reserveBytes = 2 ** 42
    rig.time.pass(1000)
    expect([readAll(), rig.files()]).toEqual([0, []])
  })
})

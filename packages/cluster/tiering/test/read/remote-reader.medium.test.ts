import { setImmediate } from 'node:timers/promises'
import { IoError, overrideLimits } from '@millrace/base'
import { NO_TIER_HEAD } from '@millrace/metadata'
import { baseOffset } from '@millrace/records'
import { FAULTLESS_BUCKET } from '@millrace/sim-world'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { objectKey } from '../../src/format/keys.ts'
import type { RemoteSegment } from '../../src/format/types.ts'
import { ChunkFiles } from '../../src/read/chunk-files.ts'
import { CACHE, consume, DISK_FAULTS, ModelLog, Rig } from './rig.ts'

let rig: Rig
let log: ModelLog

beforeEach(() => {
  const limits = overrideLimits({ remoteBlockBytes: 400, remoteChunkBytes: 2000, remoteChunkMemoryBytes: 12_000 })
  rig = new Rig()
  log = new ModelLog(rig).upload(50).upload(50).upload(50)
  return () => limits[Symbol.dispose]()
})

/** Reads all logs to their end, and returns the number of errors. */
function readAll(logs: readonly ModelLog[] = [log], pauseUs = 1000): number {
  const consumers = logs.map((source) => consume(rig, source, { pauseUs }))
  rig.until(() => consumers.every(({ isDone }) => isDone), 3000)
  return consumers.reduce((sum, { errors }) => sum + errors, 0)
}

function partitions(count: number, batches: number): ModelLog[] {
  return Array.from({ length: count }, (_, at) => new ModelLog(rig, at + 1).upload(batches))
}

const renamed = (name: string): string => name.replace('0', '1')
const downloaded = (): number => rig.reader.status().downloadedBytes

it('a large batch takes memory only after it is admitted, also if its chunk is evicted meanwhile', () => {
  using _ = overrideLimits({ fetchPieceBytes: 512, remoteChunkMemoryBytes: 1, remotePinUs: 250_000 })
  const counts = { admitted: 0, refused: 0, taken: 0, unadmitted: 0 }
  let admittedBytes = 0
  const memory = {
    admit(bytes: number, done: (isAdmitted: boolean) => void) {
      rig.time.after(rig.draw.pick([0, 1000, 3_000_000]), () => {
        const isAdmitted = rig.draw.chance(70)
        counts[isAdmitted ? 'admitted' : 'refused']++
        admittedBytes = isAdmitted ? bytes : 0
        done(isAdmitted)
      })
    },
    take(bytes: number) {
      if (bytes > 512) counts[bytes === admittedBytes ? 'taken' : 'unadmitted']++
      return new Uint8Array(bytes)
    },
  }
  const consumers = [consume(rig, log, { memory }), consume(rig, partitions(1, 400)[0]!, { pauseUs: 100_000 })]
  rig.until(() => consumers.every(({ isDone }) => isDone), 3000)
  expect(consumers.map(({ errors }) => errors)).toEqual([0, 0])
  expect(counts.unadmitted).toBe(0)
  expect(counts.refused).toBeGreaterThan(0)
  expect(counts.taken).toBeGreaterThan(0)
  expect(counts.taken).toBeLessThan(counts.admitted)
})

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
      const logs = partitions(30, 20)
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

  it.each([2.5, 4, 6])('are hardly repeated for slow readers with %d chunks of disk each', (chunks) => {
    const logs = partitions(10, 150)
    rig.useDisk(logs.length * chunks * 2000)
    readAll(logs, 8_000_000)
    expect(downloaded() / logs.reduce((sum, { head }) => sum + head.bytes, 0)).toBeLessThan(1.25)
  })

  it('run ahead again after a lookup that has failed once', () => {
    const { endOffset } = log.segments[0] as RemoteSegment
    const readLast = (): void => {
      rig.reader.read(log, { offset: endOffset - 1, maxBytes: 1 }, () => {})
      rig.time.pass(1000)
    }
    readLast()
    vi.spyOn(rig.manifests, 'manifest').mockImplementationOnce((_, name, done) =>
      done(new IoError('EAGAIN', name, 'throttled'), undefined as never),
    )
    readLast()
    readLast()
    expect(rig.reader.prepare(log, endOffset)).toBe(true)
  })

  it('reuse the memory of evicted chunks', () => {
    using _ = overrideLimits({ remoteChunkBytes: 8000, remoteChunkMemoryBytes: 128_000 })
    const get = vi.spyOn(rig.store, 'get')
    readAll(partitions(1, 3000))
    const buffers = get.mock.calls.flatMap(([, range]) => range?.into?.buffer ?? [])
    expect(new Set(buffers).size).toBeLessThan(buffers.length / 3)
  })

  it('do not reuse the memory of one that has timed out', () => {
    rig.until(() => rig.reader.prepare(log, 0))
    const get = vi.spyOn(rig.store, 'get')
    rig.bucket.outage('hangs', 5e6)
    readAll()
    const [first, ...later] = get.mock.calls.flatMap(([, range]) => range?.into?.buffer ?? [])
    expect(rig.reader.status().failures).toBeGreaterThan(0)
    expect(later).not.toContain(first)
  })

  it('respect the rate limit, which may change', () => {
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

  it('are not blocked forever by a client that requests a chunk and never reads it', () => {
    using _ = overrideLimits({ remoteChunkMemoryBytes: 1 })
    const ask = (): void => void [rig.reader.prepare(log, 0), rig.time.after(100_000, ask)]
    ask()
    expect(readAll([new ModelLog(rig, 1).upload(20)])).toBe(0)
  })

  it('forget a chunk that reaches into the local log when tiered storage is disabled', () => {
    rig.bytesPerSecond = 1
    rig.until(() => rig.reader.prepare(log, 100))
    rig.reader.prepare(log, 0)
    rig.time.pass(1000)
    const { head, localStart, segments } = log
    Object.assign(log, { head: { ...NO_TIER_HEAD, startOffset: 1 }, localStart: 1 })
    rig.time.pass(1000)
    // Enable tiered storage again, which uploads the same records as new objects.
    const { objects } = rig.bucket
    for (const { name } of segments)
      objects.set(objectKey(log, renamed(name)), objects.get(objectKey(log, name)) as Uint8Array)
    Object.assign(log, {
      head,
      localStart,
      segments: segments.map((segment) => ({ ...segment, name: renamed(segment.name) })),
    })
    log.commit(1)
    rig.bytesPerSecond = Number.POSITIVE_INFINITY
    expect(readAll()).toBe(0)
  })

  it('progress while the manifest is replaced twenty times a second', () => {
    rig.bucket.faults = { ...FAULTLESS_BUCKET, delayMeanUs: 30_000 }
    const replace = (): void => void [log.commit(), rig.time.after(50_000, replace)]
    replace()
    expect([readAll(), rig.reader.status().failures]).toEqual([0, 0])
  })
})

describe('more lookups than fit into a deadline', () => {
  let logs: ModelLog[]

  beforeEach(() => {
    const limits = overrideLimits({ remoteIndexBytes: 1, remoteDownloads: 1 })
    rig = new Rig()
    rig.bucket.faults = { ...FAULTLESS_BUCKET, delayMeanUs: 100_000 }
    logs = partitions(60, 2)
    return () => limits[Symbol.dispose]()
  })

  /** Searches every log by timestamp, and returns the number of failures. */
  function searchAll(timestamp: number): number {
    const errors: unknown[] = []
    for (const source of logs) rig.reader.offsetForTimestamp(source, timestamp, (error) => errors.push(error))
    rig.until(() => errors.length === logs.length)
    return errors.filter((error) => error !== null).length
  }

  it('succeed for a client that repeats its whole search by time', () => {
    const failures = Array.from({ length: 6 }, () => searchAll(0))
    expect(failures[0]).toBeGreaterThan(0)
    expect(failures.at(-1)).toBe(0)
  })

  it('do not delay the lookup of an epoch', () => {
    for (const source of logs) rig.reader.offsetForTimestamp(source, 0, () => {})
    expect(rig.wait((done) => rig.reader.epochEnd(logs[0] as ModelLog, -1, done))).toBe(0)
  })

  it('eventually estimate a timestamp for every partition', () => {
    const known = new Set<ModelLog>()
    for (let survey = 0; survey < 1000 && known.size < logs.length; survey++) {
      for (const source of logs) rig.reader.estimateTimestamp(source, 0, (error) => error === null && known.add(source))
      rig.time.pass(5000)
    }
    expect(known.size).toBe(logs.length)
  })
})

it('a consumer stops at a batch that may have erased records but cannot be read', () => {
  const unreadable = baseOffset(log.batches[5] as Uint8Array, 0)
  Object.assign(log, { erase: (batch: Uint8Array) => (baseOffset(batch, 0) === unreadable ? null : batch) })
  const consumer = consume(rig, log)
  rig.until(() => consumer.errors > 1)
  expect(consumer.offset).toBe(unreadable)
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
  it('has no file of an outdated log once they are dropped, even if one was being written', async () => {
    rig.diskCallUs = 50_000
    rig.useDisk(1e6)
    consume(rig, log)
    rig.until(() => rig.reader.status().cacheBytes > 0)
    log.hasEnded = true
    const dropped = rig.reader.dropOutdated().then(() => true)
    while (!(await Promise.race([dropped, setImmediate(false)]))) rig.time.step()
    expect(rig.files()).toEqual([])
  })

  it('removes its own files at the start, and no others', () => {
    rig.wait<void>((done) => rig.disk.mkdir(CACHE, done))
    for (const name of ['millrace-1-5.chunk', 'millrace-11-5.chunk', 'notes'])
      rig.disk.openBlocking(`${CACHE}/${name}`, 'create')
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

  it('is kept if reads only wait for each other', () => {
    rig.useDisk(1e6)
    readAll()
    rig.diskCallUs = 200_000
    expect(readAll(Array.from({ length: 30 }, () => log))).toBe(0)
    expect(rig.reader.status()).toMatchObject({ cacheFailures: 0, downloadedBytes: log.head.bytes })
  })

  it('keeps the memory of an evicted chunk unchanged while it is being written', () => {
    using _ = overrideLimits({ remoteChunkMemoryBytes: 40_000 })
    using write = vi.spyOn(ChunkFiles.prototype, 'write')
    rig.useDisk(1e6)
    rig.disk.fault = 'hangs'
    rig.reader.prepare(log, 0)
    rig.until(() => write.mock.calls.length > 0)
    const content = write.mock.calls[0]?.[0] as Uint8Array
    const before = Buffer.from(content)
    readAll([log.upload(1000)])
    expect(before.equals(content)).toBe(true)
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

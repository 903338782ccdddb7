// Tests for failures that Kafka Connect users have reported. They run against a real server.
import { setTimeout as sleep } from 'node:timers/promises'
import { runSink, type SinkRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { s3Sink } from '../src/index.ts'
import { TestBucket } from './bucket.ts'

let first: TestBucket
beforeAll(async () => {
  if (HAS_SERVERS) first = await TestBucket.start()
})
afterAll(() => first?.[Symbol.asyncDispose]())

const HOUR_MS = 3_600_000
const MINUTE_MS = 60_000
const MB = 1 << 20

function config(bucket: TestBucket, more: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return { ...bucket.config, 'format.class': 'JsonFormat', 'flush.size': '1000000', ...more }
}

function records(from: number, count: number, more: (id: number) => object = () => ({})) {
  return Array.from({ length: count }, (_, at) => {
    const id = from + at
    return { topic: 'events', offset: id, value: { schema: null, value: { id } }, ...more(id) }
  })
}

/** Commits offsets periodically, as a worker does. */
class RegularCommits implements AsyncDisposable {
  /** The last offset that was committed. */
  offset = 0
  private isOver = false
  private readonly committing: Promise<void>

  constructor(run: SinkRun) {
    this.committing = this.commit(run)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isOver = true
    await this.committing
  }

  private async commit(run: SinkRun): Promise<void> {
    for (; !this.isOver; await sleep(10)) this.offset = (await run.flush())[0]?.offset ?? this.offset
  }
}

/** Commits until everything up to the offset is stored. */
async function committed(run: SinkRun, offset: number): Promise<void> {
  const seen = new Map<number, number>()
  await expect
    .poll(async () => {
      for (const flushed of await run.flush()) seen.set(flushed.partition, flushed.offset)
      return [...seen.values()]
    })
    .toContain(offset)
}

/** Returns the record IDs from all objects, ordered by object name. */
async function idsIn(bucket: TestBucket): Promise<readonly number[]> {
  const ids: number[] = []
  for (const lines of (await bucket.lines()).values())
    for (const line of lines) ids.push((JSON.parse(line) as { readonly id: number }).id)
  return ids
}

const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, id) => id)
const sorted = (ids: readonly number[]): readonly number[] => ids.toSorted((one, other) => one - other)

describe.skipIf(!HAS_SERVERS)('the S3 sink and a real server', () => {
  it('stores records after rotate.interval.ms although no more come, and a repeat replaces the object', async () => {
    const bucket = await first.another('silence')
    const own = config(bucket, {
      'flush.size': '1000',
      'rotate.interval.ms': '300',
      'timestamp.extractor': 'Record',
    })
    const before = await runSink(s3Sink, own)
    await before.put(records(0, 500, () => ({ timestamp: 5 })))
    await expect
      .poll(async () => {
        await before.flush()
        return bucket.keys()
      })
      .toEqual(['topics/events/partition=0/events+0+0000000000.json'])
    await before.stop()
    // The offset was not committed, so the records are redelivered along with new ones.
    const after = await runSink(s3Sink, own)
    await after.put(records(0, 700, () => ({ timestamp: 5 })))
    await after.close()
    await after.stop()
    expect(await idsIn(bucket)).toEqual(upTo(700))
    expect(await bucket.keys()).toHaveLength(1)
  })

  it('writes a backlog over 1,000 directories with little memory', { timeout: 900_000 }, async () => {
    const bucket = await first.another('backlog')
    const text = 'x'.repeat(1_000)
    const own = config(bucket, { 'partitioner.class': 'HourlyPartitioner', 'timestamp.extractor': 'Record' })
    const inDirectory = (id: number): object => ({
      timestamp: (id % 1_000) * HOUR_MS,
      value: { schema: null, value: { id, text } },
    })
    const run = await runSink(s3Sink, own, { bufferBytes: 4 * MB })
    const commits = new RegularCommits(run)
    let max = 0
    for (let from = 0; from < 9_000; from += 500) {
      await run.put(records(from, 500, inDirectory))
      max = Math.max(max, run.reports.gauges.get('buffered_bytes') ?? 0)
    }
    await commits[Symbol.asyncDispose]()
    let offset = (await run.close())[0]?.offset ?? commits.offset
    await run.stop()
    // Each task resumes where the previous one stopped. Closing has a time limit, so a busy machine may need several
    // tasks.
    while (offset < 9_000) {
      const next = await runSink(s3Sink, own, { bufferBytes: 64 * MB })
      await next.put(records(offset, 9_000 - offset, inDirectory))
      offset = (await next.close())[0]?.offset ?? offset
      await next.stop()
    }
    expect(max).toBeGreaterThan(2 * MB)
    expect(max).toBeLessThan(5 * MB)
    expect(sorted(await idsIn(bucket))).toEqual(upTo(9_000))
  })

  it('sends the largest buffers first, in parts, when the memory is full', async () => {
    const bucket = await first.another('parts')
    const own = config(bucket, { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'size' })
    await using run = await runSink(s3Sink, own, { bufferBytes: 8 * MB })
    const text = 'x'.repeat(100_000)
    await run.put(records(0, 10, (id) => ({ value: { schema: null, value: { id, size: 'small' } } })))
    await run.put(records(10, 150, (id) => ({ value: { schema: null, value: { id, size: 'large', text } } })))
    // No object is complete yet: one part of the large object was uploaded, and the small object is still buffered.
    expect(await bucket.uploadIds()).toHaveLength(1)
    expect(await bucket.keys()).toEqual([])
    await run.close()
    expect(await bucket.uploadIds()).toEqual([])
    expect(sorted(await idsIn(bucket))).toEqual(upTo(160))
    expect(await bucket.keys()).toEqual([
      'topics/events/size=large/events+0+0000000010.json',
      'topics/events/size=small/events+0+0000000000.json',
    ])
  })

  it('stores what it has when partitions move to another task, so that nothing is read twice', async () => {
    const bucket = await first.another('moves')
    const own = config(bucket, { 'rotate.schedule.interval.ms': String(HOUR_MS) })
    let next = 0
    for (let task = 0; task < 5; task++) {
      const run = await runSink(s3Sink, own)
      await run.put(records(next, 100))
      const [offset] = await run.close()
      await run.stop()
      expect(offset).toEqual({ topic: 'events', partition: 0, offset: next + 100 })
      next += 100
    }
    expect(await idsIn(bucket)).toEqual(upTo(500))
  })

  it('writes one object for a burst after a quiet time', async () => {
    const bucket = await first.another('burst')
    const own = config(bucket, { 'rotate.schedule.interval.ms': String(MINUTE_MS), 'flush.size': '1000' })
    const run = await runSink(s3Sink, own)
    // Keep the fake clock within a few minutes of the real time, so that the server still accepts requests.
    const beginMs = Math.ceil(Date.now() / MINUTE_MS) * MINUTE_MS + 1_000
    vi.useFakeTimers({ toFake: ['Date'], now: beginMs })
    try {
      await run.put(records(0, 1))
      vi.setSystemTime(beginMs + MINUTE_MS)
      await committed(run, 1)
      vi.setSystemTime(beginMs + 4 * MINUTE_MS)
      await run.put(records(1, 1))
      await run.flush()
      await run.put(records(2, 999))
      await committed(run, 1_001)
    } finally {
      vi.useRealTimers()
    }
    await run.stop()
    expect(await bucket.keys()).toEqual([
      'topics/events/partition=0/events+0+0000000000.json',
      'topics/events/partition=0/events+0+0000000001.json',
    ])
  })

  it('waits while the server is down, and then stores every record once', async () => {
    const bucket = await first.another('outage')
    const run = await runSink(s3Sink, config(bucket, { 'flush.size': '90', 's3.part.size': String(5 * MB) }), {
      bufferBytes: 8 * MB,
    })
    const text = 'x'.repeat(100_000)
    const large = (from: number, count: number) =>
      records(from, count, (id) => ({ value: { schema: null, value: { id, text } } }))
    {
      await using _commits = new RegularCommits(run)
      // Kill the server once the first part of an object is uploaded.
      await run.put(large(0, 60))
      await expect.poll(() => bucket.uploadIds()).toHaveLength(1)
      await bucket.server.kill()
      const putting = run.put(large(60, 210))
      await expect.poll(() => run.reports.statuses[0]).toMatch(/S3 cannot be reached/)
      await bucket.server.start()
      await putting
      await expect.poll(() => bucket.keys()).toHaveLength(3)
    }
    await run.close()
    await run.stop()
    expect(sorted(await idsIn(bucket))).toEqual(upTo(270))
  })

  it('removes the unfinished uploads of a task that has died, and no others', async () => {
    const bucket = await first.another('leftovers')
    const own = config(bucket, { 's3.part.size': String(5 * MB) })
    const text = 'x'.repeat(100_000)
    const large = (id: number): object => ({ value: { schema: null, value: { id, text } } })
    const other = await runSink(s3Sink, own)
    await other.put(records(0, 60, (id) => ({ ...large(id), partition: 1 })))
    const dead = await runSink(s3Sink, own)
    await dead.put(records(0, 60, large))
    await expect.poll(() => bucket.uploadIds()).toHaveLength(2)
    // Stop the task abruptly, as if its process had been killed.
    await dead.stop()
    const next = await runSink(s3Sink, own)
    await next.put(records(0, 1))
    expect(await bucket.uploadIds()).toHaveLength(1)
    await Promise.all([other.close(), next.close()])
    await Promise.all([other.stop(), next.stop()])
    expect(await bucket.uploadIds()).toEqual([])
    expect(await bucket.keys()).toHaveLength(2)
  })
})

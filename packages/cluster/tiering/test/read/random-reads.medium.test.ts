import assert from 'node:assert/strict'
import { type Done, Draw, LIMITS, overrideLimits } from '@millrace/base'
import { baseOffset, isGap, nextOffset, splitBatches, type TimestampHit } from '@millrace/records'
import { SeededRandom } from '@millrace/runtime'
import { FAULTLESS_BUCKET } from '@millrace/sim-world'
import { expect, it } from 'vitest'
import type { RemoteSlice } from '../../src/read/types.ts'
import { consume, DISK_FAULTS, ModelLog, Rig } from './rig.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 16 * Number(process.env['MILLRACE_DEPTH'] ?? 1) }, (_, at) => FIRST + at)
const MAX_BATCH_BYTES = 6200

it.each(SEEDS)('reads and searches agree with a list of records, and all readers finish (seed %i)', (seed) => {
  const draw = new Draw(new SeededRandom(`plan/${seed}`))
  using _ = overrideLimits({
    remoteBlockBytes: draw.pick([1, 400, 2000]),
    remoteChunkBytes: draw.pick([512, 1500, 8000]),
    remoteChunkMemoryBytes: draw.pick([1, 4000, 20_000]),
    remoteCacheWriteBytes: 1000,
    remoteIndexBytes: draw.pick([1, 8000, 1e6]),
    remoteDownloads: draw.pick([1, 2, 8]),
    remoteQueueEntries: draw.pick([16, 1000]),
    remoteReadAheadChunks: draw.pick([0, 1, 4]),
    remotePinUs: draw.pick([250_000, 2_000_000]),
  })
  const rig = new Rig(seed)
  const cacheBytes = draw.pick([0, 3000, 20_000, 1e6])
  const isFaulty = draw.chance(50)
  rig.useDisk(cacheBytes)
  if (isFaulty) rig.bucket.faults = { ...FAULTLESS_BUCKET, refusedPer1000: 100, hangsPer1000: 5 }
  const logs = [0, 1, 2].map((partition) => new ModelLog(rig, partition).upload(20))
  const consumers: ReturnType<typeof consume>[] = []
  const searches = { open: 0, failed: 0 }
  for (let step = 0; step < 100; step++) {
    const log = draw.pick(logs)
    const { startOffset, endOffset } = log.head
    const action = draw.weighted({
      upload: 4,
      hole: 1,
      trim: 2,
      consume: 4,
      leave: 1,
      search: 6,
      block: 1,
      disk: Number(isFaulty),
    })
    if (action === 'upload') log.upload(draw.between(1, 15))
    if (action === 'hole') log.localStart += draw.between(1, 5) + (draw.chance(10) ? 2 ** 32 : 0)
    if (action === 'trim') log.commit(Math.min(endOffset - 1, startOffset + draw.between(0, 30)))
    if (action === 'leave' && consumers.length > 0) draw.pick(consumers).isDone = true
    if (action === 'search') search(rig, log, searches)
    if (action === 'block') {
      const offset = draw.between(startOffset, endOffset - 1)
      rig.reader.readBlock(log, offset, (error, slice) => {
        if (error === null && offset >= log.head.startOffset)
          checkSlice(log, { offset, maxBytes: LIMITS.remoteBlockBytes }, slice)
      })
    }
    if (action === 'disk') rig.disk.fault = draw.chance(50) ? null : draw.pick(DISK_FAULTS)
    if (action === 'consume') {
      const maxBytes = draw.pick([0, 700, 1e6])
      const check = (offset: number, slice: RemoteSlice): void => checkSlice(log, { offset, maxBytes }, slice)
      consumers.push(
        consume(rig, log, { offset: draw.between(0, endOffset), maxBytes, pollUs: draw.pick([0, 0, 200_000]), check }),
      )
    }
    rig.time.pass(draw.pick([0, 2, 10, 300]))
    const { memoryBytes, activeDownloads } = rig.reader.status()
    assert(memoryBytes <= Math.max(LIMITS.remoteChunkMemoryBytes, LIMITS.remoteChunkBytes + MAX_BATCH_BYTES))
    assert(activeDownloads <= LIMITS.remoteDownloads)
    assert(rig.files().reduce((sum, { size }) => sum + size, 0) <= cacheBytes)
  }
  rig.bucket.heal()
  rig.until(() => searches.open === 0 && consumers.every(({ isDone }) => isDone))
  for (const log of logs) log.hasEnded = true
  rig.time.pass(70_000)
  expect(rig.reader.status()).toMatchObject({ memoryBytes: 0, cacheBytes: 0, activeDownloads: 0, queuedDownloads: 0 })
  if (isFaulty) return
  const errors = consumers.reduce((sum, consumer) => sum + consumer.errors, searches.failed)
  expect([errors, rig.reader.status().lastError, rig.files(), rig.time.pendingTimers]).toEqual([0, null, [], 0])
})

function checkSlice(
  log: ModelLog,
  { offset, maxBytes }: { offset: number; maxBytes: number },
  slice: RemoteSlice,
): void {
  const batches = slice.parts.flatMap(splitBatches)
  const expected = log.batches.filter(
    (batch) => nextOffset(batch, 0) > offset && baseOffset(batch, 0) < slice.nextOffset,
  )
  assert(slice.nextOffset > offset && slice.nextOffset === nextOffset(batches.at(-1) as Uint8Array, 0))
  assert(batches.length === 1 || slice.bytes <= maxBytes)
  assert.deepEqual(Buffer.concat(batches.filter((batch) => !isGap(batch, 0))), Buffer.concat(expected))
  const aborted = log.aborted.filter((txn) => txn.lastOffset >= offset && txn.firstOffset < slice.nextOffset)
  if (expected.length > 0)
    assert.deepEqual(
      slice.aborted,
      aborted.toSorted((a, b) => a.lastOffset - b.lastOffset),
    )
}

/**
 * Runs a random search and checks it against the model. The log may change during the search, so the result is accepted
 * if it is correct for any start and end offsets that the log had in that time.
 */
function search({ draw, reader }: Rig, log: ModelLog, searches: { open: number; failed: number }): void {
  const before = { start: log.head.startOffset, count: log.records.length }
  const like =
    <T>(model: (records: TimestampHit[]) => T, seen = (value: T): T => value): Done<T> =>
    (error, value) => {
      searches.open--
      if (error !== null) {
        searches.failed++
        return
      }
      for (let start = before.start; start <= log.head.startOffset; start++)
        for (let count = before.count; count <= log.records.length; count++) {
          const expected = model(log.records.slice(0, count).filter(({ offset }) => offset >= start))
          if (JSON.stringify(seen(expected)) === JSON.stringify(seen(value))) return
        }
      assert.fail(`the search for ${kind} (time ${time}, epoch ${epoch}) has found ${JSON.stringify(value)}`)
    }
  const kind = draw.pick(['time', 'max', 'epoch'])
  // Often search for the same time, to exercise the cache of search results.
  const time = draw.chance(70) ? 150 * log.partition : draw.between(0, log.localStart + 210)
  const epoch = draw.between(0, log.leaderEpoch)
  const firstAt = (records: TimestampHit[], at = time): TimestampHit | null =>
    records.find(({ timestamp }) => timestamp >= at) ?? null
  const visible = (offset: number | null): number | null =>
    offset === null ? null : Math.max(offset, log.head.startOffset)
  searches.open++
  if (kind === 'time') reader.offsetForTimestamp(log, time, like(firstAt))
  if (kind === 'max')
    reader.maxTimestamp(
      log,
      time,
      like((all) => firstAt(all, Math.max(time, ...all.map((entry) => entry.timestamp)))),
    )
  if (kind === 'epoch')
    reader.epochEnd(
      log,
      epoch,
      like((all) => all.find((entry) => entry.leaderEpoch > epoch)?.offset ?? null, visible),
    )
}

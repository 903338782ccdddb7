import assert from 'node:assert/strict'
import {
  baseOffset,
  codec,
  crcMatches,
  inflate,
  isControl,
  isTransactional,
  nextOffset,
  producerId,
  readRecords,
  recordCount,
  recordsSection,
} from '@millrace/records'
import type { PartitionLog } from '../../src/index.ts'
import { readAll } from '../log-fixture.ts'
import type { SimWorld } from '../sim-world.ts'
import { recordsOf, type Seen } from './compaction-fixture.ts'
import type { ProducerObserver } from './transaction-list.ts'

/** What a consumer gets from a log. */
export interface Read {
  /** The committed and non-transactional records below the first open transaction. */
  readonly committed: readonly Seen[]
  /** All records, including transaction markers and the records of aborted or open transactions. */
  readonly all: readonly { readonly offset: number; readonly timestamp: number }[]
}

/**
 * Reads a log from its start as librdkafka and Kafka's consumer do with `isolation.level=read_committed`, and fails
 * where they would.
 */
export function readLikeClients(world: SimWorld, log: PartitionLog, maxBytes: number): Read {
  const observer = log.observer as ProducerObserver
  const aborted = observer.abortedWithin(log.logStart, log.endOffset).toSorted((a, b) => a.firstOffset - b.firstOffset)
  const dropping = new Set<number>()
  const committed: Seen[] = []
  const all: { offset: number; timestamp: number }[] = []
  let next = log.logStart
  for (const batch of readAll(world, log, maxBytes)) {
    assert.ok(baseOffset(batch, 0) <= next && nextOffset(batch, 0) > next, `a batch contains offset ${next}`)
    next = nextOffset(batch, 0)
    checkBatch(batch)
    while ((aborted[0]?.firstOffset ?? Infinity) < next) dropping.add(aborted.shift()?.producerId as number)
    const section = inflate(codec(batch, 0) ?? 'none', recordsSection(batch, 0), 1 << 24)
    const visible = readRecords(batch, 0, section).filter(({ offset }) => offset >= log.logStart)
    all.push(...visible.map(({ offset, timestamp }) => ({ offset, timestamp })))
    const producer = producerId(batch, 0)
    if (isControl(batch, 0)) dropping.delete(producer)
    else if (!(isTransactional(batch, 0) && dropping.has(producer)) && baseOffset(batch, 0) < observer.firstOpenOffset)
      committed.push(...recordsOf([batch]).filter(({ offset }) => offset >= log.logStart))
  }
  assert.equal(next, log.endOffset)
  return { committed, all }
}

/** Throws if Kafka clients could not read this batch. */
export function checkBatch(batch: Uint8Array): void {
  const at = baseOffset(batch, 0)
  assert.ok(crcMatches(batch, 0), `the batch at ${at} matches its CRC`)
  assert.ok(recordCount(batch, 0) > 0 || codec(batch, 0) === 'none', `the empty batch at ${at} is not compressed`)
}

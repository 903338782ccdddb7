import { hash } from 'node:crypto'
import type { Client, ConsumedRecord, TopicPartition } from '@millrace/client'
import { isControl, producerId, recordCount } from '@millrace/records'
import { isSameBatch } from '../copy/same-records.ts'
import { readEnds, type MovedPartition, targetPartition, partitionsOf, sourcePartition } from './ends.ts'
import type { MovedTopic } from './moved-topics.ts'
import { returningId } from './copy-back.ts'
import { isSameRecord, PartitionReaders, type Sleep, type StoredRecord, storedRecords } from './partition-readers.ts'

/** The result of comparing one partition with its source. */
export interface VerifyResult extends TopicPartition {
  /** A description of the difference, or null if both sides match. */
  readonly difference: string | null
  /** The compared offset range is [start, end). */
  readonly start: number
  readonly end: number
  readonly records: number
}

export interface VerifyOptions {
  /** Called with the number of records each time some are compared. */
  readonly onRecords?: (records: number) => void
  /** Compares only this many offsets at the end of each partition. Not for compacted topics. */
  readonly lastOffsets?: number
  /** Replaces the default timer. */
  readonly sleep?: Sleep
}

const CONCURRENCY = 4
/** The concurrency with `lastOffsets`, where round trips take most of the time. */
const END_CONCURRENCY = 100
/** How many times to poll for a mirror to reach its source's end offset, in case the topic is being written to. */
const MAX_POLLS = 20
const POLL_MS = 250

/**
 * Compares the offsets and records of every mirror partition with its source. For compacted topics, only the last
 * committed record of each key is compared. Records written after the promotion are skipped, unless they were copied
 * back.
 */
export async function* verifyMove(
  { source, target }: { readonly source: Client; readonly target: Client },
  topics: readonly MovedTopic[],
  { onRecords = () => undefined, lastOffsets = Infinity, sleep }: VerifyOptions = {},
): AsyncGenerator<VerifyResult, void, undefined> {
  using readers = new PartitionReaders(source, target, sleep)
  const { ends, orphans } = await readEnds(source, target, topics)
  for (const [topic, problem] of orphans) yield* partitionsOf([topic]).map((moved) => notCompared(moved, problem))
  const topicPartitions = ends.filter(({ isOnlyHere }) => !isOnlyHere)
  const concurrency = lastOffsets === Infinity ? CONCURRENCY : END_CONCURRENCY
  for (let from = 0; from < topicPartitions.length; from += concurrency)
    yield* await Promise.all(
      topicPartitions.slice(from, from + concurrency).map(async (moved) => {
        if (moved.partition >= moved.topic.partitions) return notCompared(moved, 'only the source has this partition')
        const comparison = new Comparison({ source, target, readers, moved, onRecords, lastOffsets })
        return comparison.run().catch(({ message }: Error) => notCompared(moved, message))
      }),
    )
}

function notCompared(moved: MovedPartition, reason: string): VerifyResult {
  return { ...targetPartition(moved), start: 0, end: 0, records: 0, difference: `it cannot be compared: ${reason}` }
}

interface ComparisonDeps {
  readonly source: Client
  readonly target: Client
  readonly readers: PartitionReaders
  readonly moved: MovedPartition
  readonly lastOffsets: number
  readonly onRecords: (records: number) => void
}

/**
 * Compares one mirror partition with its source. Each step returns a description of the difference that it found, or
 * null.
 */
class Comparison {
  private readonly deps: ComparisonDeps
  private start = 0
  private end = 0
  private records = 0

  constructor(deps: ComparisonDeps) {
    this.deps = deps
  }

  async run(): Promise<VerifyResult> {
    const { moved } = this.deps
    const difference =
      (await this.compareRanges()) ?? (await (moved.topic.isCompacted ? this.compareKeys() : this.compareRecords()))
    return { ...targetPartition(moved), start: this.start, end: this.end, records: this.records, difference }
  }

  private count(records: number): void {
    this.records += records
    this.deps.onRecords(records)
  }

  private async compareRanges(): Promise<string | null> {
    const { source, target, readers, moved } = this.deps
    const { topic, partition } = moved
    this.end = (await source.admin.offsets(topic.source, partition)).latest
    let own = await target.admin.offsets(topic.name, partition)
    for (let polls = 0; own.latest < this.end && !topic.isPromoted && polls < MAX_POLLS; polls++) {
      await readers.sleep(POLL_MS)
      own = await target.admin.offsets(topic.name, partition)
    }
    // Read the source's offsets after the mirror's. The mirror only follows the source, so in this order a correct
    // mirror can never appear to be ahead.
    const theirs = await source.admin.offsets(topic.source, partition)
    this.start = Math.max(theirs.earliest, this.end - this.deps.lastOffsets)
    if (own.latest < this.end) return `${this.end - own.latest} records are missing at the end`
    if (own.earliest > this.start) return `${own.earliest - this.start} records are missing at the beginning`
    const copied = topic.isPromoted ? Math.min(own.latest, topic.promotedAt[partition] ?? 0) : own.latest
    const lost = copied - theirs.latest
    return lost > 0 ? `the source has lost ${lost} records that were copied` : null
  }

  /**
   * Compares whole batches where possible, and falls back to comparing individual records. The fallback is needed
   * because a failback batches the records differently when it copies them to the source.
   */
  private async compareRecords(): Promise<string | null> {
    const { readers, moved } = this.deps
    const range = { start: this.start, end: this.end }
    const theirs = new Cursor(readers.source(moved).batches(this.start, this.end), range)
    const ours = new Cursor(readers.own(moved).batches(this.start, this.end), range)
    for (;;) {
      const [batch, copy] = await Promise.all([theirs.wholeBatch(), ours.wholeBatch()])
      if (batch !== null && copy !== null && isSameBatch(batch, copy)) {
        this.count(recordCount(batch, 0))
        theirs.skipBatch()
        ours.skipBatch()
        continue
      }
      const [record, own] = await Promise.all([theirs.record(), ours.record()])
      if (record === null && own === null) return null
      if (record === null || own === null || !isSameRecord(record, own, moved.topic))
        return `the records at offset ${Math.min(record?.offset ?? Infinity, own?.offset ?? Infinity)} are not the same`
      this.count(1)
    }
  }

  /**
   * Compares a compacted partition by the last value of each key. The two clusters compact independently, so they may
   * differ in older values, aborted records and old tombstones.
   */
  private async compareKeys(): Promise<string | null> {
    const { source, target, moved } = this.deps
    const [stable = null] = await source.admin.partitionOffsets([sourcePartition(moved)], 'last-stable')
    this.end = Math.min(this.end, stable ?? this.end)
    const open = await this.openHere()
    if (open !== null) return `the transaction at offset ${open} is open here, but not at the source`
    const stray = await this.strayAtSource()
    if (stray !== null)
      return `the source received the record at offset ${stray} after the promotion, and it is missing here`
    const [theirs, ours] = await Promise.all([
      this.lastValues(source, sourcePartition(moved)),
      this.lastValues(target, targetPartition(moved)),
    ])
    const differing = new Set([...theirs].flatMap(([key, value]) => (ours.get(key) === value ? [] : [key])))
    for (const key of ours.keys()) if (!theirs.has(key)) differing.add(key)
    if (differing.size === 0) return null
    // A key may have been written again after the end of the compared range. Compaction can then remove its record
    // inside the range, even during this read. So if a cluster has such a newer record, accept an older or missing
    // value from that cluster.
    const isOlder = (one: typeof ours, other: typeof ours, key: string): boolean =>
      Number.parseInt(one.get(key) ?? '-1', 10) < Number.parseInt(other.get(key) ?? '-1', 10)
    for await (const record of readCommitted(source, sourcePartition(moved), this.end))
      if (isOlder(theirs, ours, recordKey(record))) differing.delete(recordKey(record))
    for await (const record of readCommitted(target, targetPartition(moved), this.end))
      if (isOlder(ours, theirs, recordKey(record))) differing.delete(recordKey(record))
    const [key] = differing
    if (key === undefined) return null
    return `the last value of key ${JSON.stringify(Buffer.from(key, 'latin1').toString())} is not the same`
  }

  /**
   * Returns the offset of the last record that a producer wrote to the source after the promotion, or null.
   * `compareKeys` alone could miss such a record, by mistaking its absence from the target for compaction.
   */
  private async strayAtSource(): Promise<number | null> {
    const { readers, moved } = this.deps
    const promotedAt = moved.topic.promotedAt[moved.partition] ?? this.end
    let last: Uint8Array | null = null
    for await (const batch of readers.source(moved).batches(Math.max(this.start, promotedAt), this.end))
      if (!isControl(batch, 0) && producerId(batch, 0) !== returningId(moved)) last = batch
    const theirs = last === null ? undefined : storedRecords(last).at(-1)
    if (theirs === undefined || theirs.offset < promotedAt) return null
    // A record above the stored promotion offset may still have been mirrored, because `promoteWithoutSource`
    // determines that offset while copying is still running.
    const ours = await readers.own(moved).recordAt(theirs.offset)
    return ours !== null && ours !== 'deleted' && isSameRecord(theirs, ours, moved.topic) ? null : theirs.offset
  }

  /**
   * Returns the first offset of a transaction that is still open in the mirror within the compared range, or null.
   * Polls for a while first, because the transaction's marker may lie beyond that range and not have been copied yet.
   */
  private async openHere(): Promise<number | null> {
    const { target, readers, moved } = this.deps
    for (let polls = 0; ; polls++) {
      const [stable = null] = await target.admin.partitionOffsets([targetPartition(moved)], 'last-stable')
      if (stable === null || stable >= this.end) return null
      if (moved.topic.isPromoted || polls === MAX_POLLS) return stable
      await readers.sleep(POLL_MS)
    }
  }

  /** The offset and a checksum for each key that is not deleted. */
  private async lastValues(client: Client, topicPartition: TopicPartition): Promise<ReadonlyMap<string, string>> {
    const last = new Map<string, string>()
    if (this.start >= this.end) return last
    for await (const record of readCommitted(client, topicPartition, this.start, this.end)) {
      if (client === this.deps.target) this.count(1)
      if (record.key === null) continue
      if (record.value === null) last.delete(recordKey(record))
      else last.set(recordKey(record), `${record.offset} ${computeChecksum(record.value, record.headers)}`)
    }
    return last
  }
}

// oxlint-disable-next-line max-params -- a partition of a cluster, and a range in it.
function readCommitted(
  client: Client,
  topicPartition: TopicPartition,
  offset: number,
  to?: number,
): AsyncIterable<ConsumedRecord> {
  return client.consumer({
    assign: [{ ...topicPartition, from: { offset }, ...(to === undefined ? {} : { to }) }],
    until: 'end',
  })
}

function recordKey({ key }: ConsumedRecord): string {
  return Buffer.from(key ?? []).toString('latin1')
}

function computeChecksum(value: Uint8Array, headers: ConsumedRecord['headers']): string {
  const texts = headers.map((header) => [
    header.key,
    header.value === null ? null : Buffer.from(header.value).toString('latin1'),
  ])
  return hash('sha256', Buffer.concat([Buffer.from(JSON.stringify(texts)), value]), 'base64').slice(0, 12)
}

/** Iterates over an offset range of a partition, by batch or by record. */
class Cursor {
  private readonly batches: AsyncIterator<Uint8Array, void>
  private readonly range: { readonly start: number; readonly end: number }
  private batch: Uint8Array | null = null
  /** The remaining records of the decoded batch, in reverse order. */
  private opened: StoredRecord[] = []

  constructor(batches: Cursor['batches'], range: Cursor['range']) {
    this.batches = batches
    this.range = range
  }

  /** Returns the next batch, or null if the cursor is inside a batch or at the end. */
  async wholeBatch(): Promise<Uint8Array | null> {
    if (this.opened.length > 0) return null
    this.batch ??= (await this.batches.next()).value ?? null
    return this.batch
  }

  skipBatch(): void {
    this.batch = null
  }

  /** Takes the next record; null at the end. */
  async record(): Promise<StoredRecord | null> {
    const { start, end } = this.range
    for (let batch = await this.wholeBatch(); batch !== null; batch = await this.wholeBatch()) {
      this.opened = storedRecords(batch)
        .filter(({ offset }) => offset >= start && offset < end)
        .toReversed()
      this.skipBatch()
    }
    return this.opened.pop() ?? null
  }
}

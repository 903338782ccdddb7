import { estimateRecords, restoreCount } from '@millrace/base'
import type { RemoteLog, TopicMetadata } from '@millrace/client'
import type { TopicFacts } from '../judge/topics.ts'
import type { PartitionState, TopicState } from '../snapshot.ts'
import { OffsetHistory } from './offset-history.ts'
import { Samples } from './samples.ts'

const HOUR_MS = 3_600_000
const MINUTE_MS = 60_000

/** The disk usage of a topic. */
export interface TopicSizes {
  /** The total size of all replicas. */
  readonly total: number
  /** The size of each partition. The largest replica is used, because smaller replicas may still be catching up. */
  readonly partitions: ReadonlyMap<number, number>
  /** The remote log of each partition, if the topic uses tiered storage. */
  readonly remote?: ReadonlyMap<number, RemoteLog>
}

export interface TopicSettings {
  readonly own: ReadonlyMap<string, string>
  readonly minInSync: number | null
  readonly isCompacted: boolean
}

/** Byte counters since the nodes started. */
export interface Traffic {
  readonly written: number
  readonly read: number
}

/** Tracks one topic by ID, so a recreated topic has a new tracker. */
export class TopicTracker {
  metadata: TopicMetadata
  settings: TopicSettings | null = null
  readonly starts: (number | null)[] = []
  readonly ends: (number | null)[] = []
  private readonly offsetHistories: OffsetHistory[] = []
  private sizes: TopicSizes | null = null
  /** Each partition's mean record size, as of the last update of `sizes`. Null for a partition without records. */
  private recordBytes: readonly (number | null)[] = []
  /** The size at the start of the hour over which growth is reported. */
  private sizeBefore: { readonly atMs: number; readonly total: number } | null = null
  private growth: number | null = null
  private traffic: { readonly atMs: number; readonly counts: Traffic } | null = null
  private rates: { written: number; read: number } | null = null
  private records: { atMs: number; perSecond: number | null; written: number | null } | null = null
  /** The history of the write rate, allocated only once the topic has been written to. */
  private written: Samples | null = null

  constructor(metadata: TopicMetadata) {
    this.metadata = metadata
  }

  get isTiered(): boolean {
    return this.sizes?.remote !== undefined
  }

  /** Estimates the number of records between two offsets of a partition. */
  countRecords(start: number, end: number): number {
    return estimateRecords([{ start, end, restores: restoreCount(this.metadata) }])
  }

  offsetHistory(partition: number): OffsetHistory {
    return (this.offsetHistories[partition] ??= new OffsetHistory())
  }

  /** Records the end offsets of all partitions; null where there is no leader. */
  recordEnds(ends: readonly (number | null)[], atMs: number): void {
    let records = 0
    let bytes: number | null = 0
    for (const [partition, end] of ends.entries()) {
      const before = this.ends[partition] ?? null
      if (end !== null) this.offsetHistory(partition).add({ offset: end, timeMs: atMs })
      const added = end === null || before === null ? 0 : this.countRecords(before, end)
      const each = added === 0 ? 0 : this.bytesPerRecord(partition)
      records += added
      bytes = bytes === null || each === null ? null : bytes + added * each
      this.ends[partition] = end ?? before
    }
    this.ends.length = ends.length
    const seconds = this.records === null ? 0 : (atMs - this.records.atMs) / 1000
    const rate = (amount: number | null): number | null => (amount === null || seconds <= 0 ? null : amount / seconds)
    this.records = { atMs, perSecond: rate(records), written: rate(bytes) }
    this.sample(atMs)
  }

  recordSizes(sizes: TopicSizes, atMs: number): void {
    const before = this.sizeBefore
    // `Math.abs` also resets the baseline if the clock was set back. Otherwise the growth would stay frozen until the
    // clock caught up.
    if (before === null || Math.abs(atMs - before.atMs) > HOUR_MS) this.sizeBefore = { atMs, total: sizes.total }
    if (before !== null && atMs - before.atMs >= MINUTE_MS)
      this.growth = ((sizes.total - before.total) / (atMs - before.atMs)) * HOUR_MS
    this.sizes = sizes
    this.recordBytes = this.ends.map((end, partition) => {
      const start = this.starts[partition] ?? null
      const bytes = sizes.remote?.get(partition)?.logBytes ?? sizes.partitions.get(partition) ?? null
      const records = end === null || start === null ? 0 : this.countRecords(start, end)
      return bytes === null || records === 0 ? null : bytes / records
    })
  }

  /** Records the nodes' counters. A counter that has decreased belongs to a node that restarted. */
  recordTraffic(counts: Traffic, atMs: number): void {
    const before = this.traffic
    this.traffic = { atMs, counts }
    if (before === null || atMs <= before.atMs) return
    const rate = (now: number, then: number): number => Math.max(0, now - then) / ((atMs - before.atMs) / 1000)
    this.rates = { written: rate(counts.written, before.counts.written), read: rate(counts.read, before.counts.read) }
  }

  /** Forgets the last counters when the set of nodes changes, because the next sums are not comparable. */
  forgetCounts(): void {
    this.traffic = null
  }

  /**
   * The topic's produce rate in bytes per second. It comes from the nodes' counters if available, and is otherwise
   * estimated from the size of the records on disk.
   */
  get writtenPerSecond(): number | null {
    return this.rates?.written ?? this.records?.written ?? null
  }

  get readPerSecond(): number | null {
    return this.rates?.read ?? null
  }

  /** The growth of all replicas together, or null until it is known. */
  get growthPerHour(): number | null {
    return this.growth
  }

  get writtenSamples(): Samples | null {
    return this.written
  }

  state(groups: readonly string[]): Omit<TopicState, 'risk'> {
    const { name, topicId, internal } = this.metadata
    return {
      name,
      id: topicId,
      isInternal: internal,
      partitions: this.partitions(),
      restores: restoreCount(this.metadata),
      bytesOnDisks: this.sizes?.total ?? null,
      recordsPerSecond: this.records?.perSecond ?? null,
      writtenPerSecond: this.writtenPerSecond,
      readPerSecond: this.readPerSecond,
      settings: this.settings?.own ?? NO_SETTINGS,
      groups,
    }
  }

  toFacts({ name, partitions }: Pick<TopicState, 'name' | 'partitions'>): TopicFacts {
    return { name, partitions, minInSync: this.settings?.minInSync ?? null }
  }

  private partitions(): readonly PartitionState[] {
    return this.metadata.partitions.map(({ partition, leader, replicas, isr }) => ({
      partition,
      leader: leader < 0 ? null : leader,
      replicas,
      isr,
      startOffset: this.starts[partition] ?? null,
      endOffset: this.ends[partition] ?? null,
      bytes: this.sizes?.partitions.get(partition) ?? null,
      remote: this.sizes?.remote?.get(partition),
    }))
  }

  /**
   * Returns the mean record size, or null for a compacted topic, whose offset range says little about its record count.
   */
  private bytesPerRecord(partition: number): number | null {
    return this.settings?.isCompacted === false ? (this.recordBytes[partition] ?? null) : null
  }

  private sample(atMs: number): void {
    const rate = this.writtenPerSecond
    if (this.written === null && (rate === null || rate === 0)) return
    this.written ??= new Samples(MINUTE_MS)
    this.written.add(atMs, rate)
  }
}

const NO_SETTINGS: ReadonlyMap<string, string> = new Map()

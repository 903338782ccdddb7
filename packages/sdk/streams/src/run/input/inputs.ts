import { isRetriable, type Logger } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { eachPartition, Input, type InputPosition, openFeed } from './input.ts'
import type { SharedReaders } from './shared-readers.ts'
import { MergeOrder } from './merge-order.ts'
import type { Topology } from '../../graph/topology.ts'
import type { Placements } from '../partitions/placements.ts'
import { isForeign, unreadPartition } from '../../task/merged-watermark.ts'
import { OutageWatch, type OutageWatchDeps } from '../outage-watch.ts'
import type { World } from '../world.ts'

/** How long a partition is assumed to stay caught up after a check. */
const CHECKED_MS = 100
const RETRY_MS = 5

export interface InputsDeps extends OutageWatchDeps {
  readonly client: Client
  readonly topology: Pick<Topology, 'nodes'>
  readonly settings: OutageWatchDeps['settings'] & { readonly log: Logger }
  readonly watch: { readonly outage: Pick<OutageWatch, 'isRecent'> }
  readonly placements?: Pick<Placements, 'checkerOf'>
  readonly shared?: { readonly readers: SharedReaders }
  readonly progress?: { readonly topicIds: Readonly<Record<string, string>> }
}

/** The partitions that a task reads of one topic. */
interface TopicInputs {
  readonly start: InputPosition
  readonly inputs: readonly Input[]
  readonly order: MergeOrder | undefined
}

/** The end offset of a partition, with the time of its request and the batch that each input had by then. */
interface EndCheck {
  readonly end: number
  readonly at: number
  readonly batches: readonly number[]
}

/**
 * Merges a task's input partitions in event time order. To keep that order, a record is held back while another
 * partition has records on the broker that are not yet fetched.
 */
export class Inputs {
  private readonly world: World
  private readonly client: Client
  private readonly topics: readonly TopicInputs[]
  private readonly all: readonly Input[]
  /** The partitions of the merged inputs. */
  private readonly merged: ReadonlySet<Input>
  private readonly readers: SharedReaders | undefined
  private readonly log: Logger
  private readonly outages: { readonly partitions: OutageWatch; readonly cluster: Pick<OutageWatch, 'isRecent'> }
  private readonly idleMs: number
  private readonly testClock: { now(): number } | null
  /** When each input was last known to be caught up with its partition. */
  private readonly atEnd = new Map<Input, number>()
  private readonly createdAt: number
  /** The wall clock minus the monotonic clock, measured at `createdAt`. */
  private readonly startedAt: number
  /**
   * For each input that is behind its partition's end offset, the time at which it began waiting for the missing
   * records. A long wait may mean that an open transaction is blocking them.
   */
  private readonly heldSince = new Map<Input, number>()
  /** The last known end offset of each input, including the records of open transactions and those behind them. */
  private readonly ends = new Map<Input, number>()
  /**
   * A partition with overlapping transactions is never read to its current end. Records need not wait for that, but
   * only for the end that the partition had when they were already buffered. `awaited` has that end for each input that
   * is behind, and `passed` has the last one that it reached.
   */
  private readonly awaited = new Map<Input, EndCheck>()
  private readonly passed = new Map<Input, EndCheck>()
  /** For each input, a time before which all records that were written to its partition have been read. */
  private readonly readAsOf = new Map<Input, number>()
  /** For each input, an end offset that it has not reached yet, and when that offset became known. */
  private readonly backlogs = new Map<Input, Pick<EndCheck, 'end' | 'at'>>()
  private isFetchingEnds = false
  private wake: (() => void) | null = null
  private isWoken = false
  private warnedOf = ''
  private failure: { readonly error: unknown } | null = null

  /** Creates the inputs. Once a partition is seen to have no more records, that finding is trusted for `idleMs`. */
  constructor(deps: InputsDeps, positions: readonly InputPosition[], idleMs: number) {
    const { world, client, settings, watch } = deps
    this.outages = { partitions: new OutageWatch(deps), cluster: watch.outage }
    this.world = world
    this.createdAt = world.now()
    this.startedAt = world.wallMs() - this.createdAt
    this.testClock = settings.clock
    this.client = client
    this.idleMs = idleMs
    this.log = settings.log
    this.readers = deps.shared?.readers
    this.topics = positions.map((start) => {
      const { topic, partition: task, merged } = start
      const partitions = eachPartition(start)
      const share = { task, topicId: deps.progress?.topicIds[topic] ?? topic, size: partitions.length }
      const order = merged?.task && new MergeOrder(deps.topology, topic, partitions.length)
      const inputs = partitions.map((position) => {
        const feed =
          (merged && this.readers?.feed(position, share)) ??
          openFeed(client, position, { check: deps.placements?.checkerOf(topic) })
        return new Input(feed, position, { changed: () => this.changed(), now: () => world.now(), order })
      })
      return { start, inputs, order }
    })
    this.merged = new Set(this.topics.flatMap(({ start, inputs }) => (start.merged ? inputs : [])))
    this.all = this.topics.flatMap(({ inputs }) => inputs)
  }

  /**
   * Returns the time on the task's clock, which closes windows and fires timers while the inputs are idle. The clock is
   * monotonic, so that a wall clock correction cannot close windows early.
   *
   * The clock stands still while the task cannot confirm that its partitions are idle, as during an outage. Those
   * partitions may have unread records that belong to open windows.
   */
  clock(): number {
    const now = this.world.now()
    const limit = now - this.idleMs
    const seen = (input: Input): number =>
      Math.max(this.atEnd.get(input) ?? this.createdAt, this.passed.get(input)?.at ?? 0)
    const unsure = this.all.filter((input) => input.head === undefined && seen(input) < limit)
    if (unsure.length > 0 && !this.isFetchingEnds) void this.fetchEndOffsets(unsure)
    const standsStillMs = unsure.length === 0 ? 0 : limit - Math.min(...unsure.map(seen))
    // Record timestamps are integers.
    return Math.floor((this.testClock?.now() ?? this.startedAt + now) - standsStillMs)
  }

  /** `clock` without its pauses. */
  get now(): number {
    return Math.floor(this.testClock?.now() ?? this.startedAt + this.world.now())
  }

  /**
   * Returns the next record of each topic that has one, or an empty list if the task must first wait for a fetch.
   */
  heads(): ConsumedRecord[] {
    if (this.failure !== null) throw this.failure.error
    const only = this.all.length === 1 ? this.all[0]?.head : undefined
    if (only !== undefined) return [only]
    if (this.isMerging) return this.mergedHeads()
    const heads: ConsumedRecord[] = []
    for (const { head } of this.all) if (head !== undefined) heads.push(head)
    if (heads.length === 0 || heads.length === this.all.length) return heads
    return this.areAtEnd(this.all.filter(({ head }) => head === undefined)) ? heads : []
  }

  /** Consumes one of the `heads`. */
  consume(record: ConsumedRecord): void {
    const input = this.inputOf(record)
    input.consume()
    if (this.heldSince.size > 0) this.heldSince.delete(input)
  }

  /**
   * The topics that may have unprocessed records: those with buffered records, those with records that an open
   * transaction hides, and those not yet seen to be caught up. After a recent outage, all topics are included. A merged
   * input also has an entry for each such partition.
   */
  get unread(): string[] {
    const unseen = this.all.filter((input) => input.head === undefined && !this.atEnd.has(input))
    if (unseen.length > 0 && !this.isFetchingEnds) void this.fetchEndOffsets(unseen)
    const hadOutage = this.outages.partitions.isRecent || this.outages.cluster.isRecent
    const isBehind = (input: Input): boolean => !this.atEnd.has(input) || input.offset < (this.ends.get(input) ?? 0)
    return this.all
      .filter((input) => hadOutage || input.head !== undefined || isBehind(input))
      .flatMap((input) => (this.merged.has(input) ? [input.topic, unreadPartition(input)] : input.topic))
  }

  /** The offsets after the records that were consumed. */
  get offsets(): readonly InputPosition[] {
    return this.topics.map(({ start, inputs }) => {
      const offsets = inputs.map(({ offset }) => offset)
      const { partition, merged } = start
      if (merged?.task === undefined) return { ...start, offset: offsets[0] as number }
      return {
        ...start,
        offset: offsets[partition] as number,
        merged: { ...merged, task: { ...merged.task, offsets } },
      }
    })
  }

  /** Waits until a record may be available, but for at most `ms`. */
  async wait(ms: number): Promise<void> {
    if (!this.isWoken) await this.sleep(ms)
    this.isWoken = false
  }

  /** Wakes the current `wait`, or the next one. */
  changed(): void {
    this.isWoken = true
    this.wake?.()
  }

  close(): void {
    for (const input of this.all) input.close()
  }

  private get isMerging(): boolean {
    return this.merged.size > 0
  }

  private inputOf({ topic, partition }: ConsumedRecord): Input {
    const { inputs } = this.topics.find(({ start }) => start.topic === topic) as TopicInputs
    return inputs[inputs.length === 1 ? 0 : partition] as Input
  }

  /**
   * Like `heads`, for a task that reads several partitions of a topic. A key's previous record can be in any of them,
   * so a record waits for all that were written before it arrived. The inputs read ahead meanwhile, so that one check
   * of the end offsets covers all batches that have arrived by then.
   */
  private mergedHeads(): ConsumedRecord[] {
    const heads: ConsumedRecord[] = []
    let writtenBy = -Infinity
    const now = this.world.wallMs()
    for (const { inputs, order } of this.topics) {
      const head = order === undefined ? inputs[0]?.head : order.first(now)
      if (head === undefined) continue
      // The records of other tasks go first, and keep arriving, so the task's own backlog must not wait for each. They
      // only move the watermark, which the partition with the oldest unread record holds back.
      const time = isForeign(head)
        ? Math.min(...inputs.map((input) => (input.head === undefined ? Infinity : this.writtenBy(input))))
        : this.writtenBy(inputs[order === undefined ? 0 : head.partition] as Input)
      const canWait = order?.hasOwn === false && !inputs.some(({ isFull }) => isFull)
      if (canWait && !this.haveRead(time, [head])) continue
      heads.push(head)
      writtenBy = Math.max(writtenBy, time)
    }
    return this.haveRead(writtenBy, heads) ? heads : []
  }

  /** Whether all partitions but those of `heads` are fetched as of a time. If not, requests their end offsets. */
  private haveRead(time: number, heads: readonly ConsumedRecord[]): boolean {
    let isRead = true
    for (const input of this.all) {
      const { head } = input
      isRead &&=
        heads.length === 0 || input.isFull || heads.includes(head as ConsumedRecord) || this.hasRead(input, time)
    }
    if (!isRead && !this.isFetchingEnds) void this.fetchEndOffsets(this.all)
    return isRead
  }

  /**
   * Returns the earliest time at which the next record of an input is known to have existed. A backlog thus waits once
   * for the other partitions, and not once for each of its batches.
   */
  private writtenBy(input: Input): number {
    const backlog = this.backlogs.get(input)
    const isCovered = backlog !== undefined && (input.head as ConsumedRecord).offset < backlog.end
    return isCovered ? Math.min(backlog.at, input.arrivedAt) : input.arrivedAt
  }

  /** Whether an input has been read as far as its partition reached at a time. */
  private hasRead(input: Input, time: number): boolean {
    const awaited = this.awaited.get(input)
    return (
      (this.readAsOf.get(input) ?? -Infinity) > time || (!!awaited && awaited.at > time && input.fetched >= awaited.end)
    )
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.wake = null
        resolve()
      }
      const timer = this.world.after(ms, () => {
        for (const input of this.all) if (this.failure === null) this.guard(() => input.skipMarkers())
        end()
      })
      this.wake = end
    })
  }

  private areAtEnd(empty: readonly Input[]): boolean {
    const limit = this.world.now() - CHECKED_MS
    const unsure = empty.filter((input) => (this.atEnd.get(input) ?? -Infinity) < limit && !this.isAhead(input))
    if (unsure.length === 0) return true
    if (!this.isFetchingEnds) void this.fetchEndOffsets(unsure)
    return false
  }

  /** Whether an input has been read as far as its partition reached when all of the buffered records had arrived. */
  private isAhead(input: Input): boolean {
    const batches = this.passed.get(input)?.batches
    return batches !== undefined && this.all.every(({ head, batchCount }, at) => !head || batchCount === batches[at])
  }

  private noteEnd(input: Input, check: EndCheck): void {
    const awaited = this.awaited.get(input)
    if ((input.head ?? input).offset >= (this.backlogs.get(input)?.end ?? 0))
      this.backlogs.set(input, { end: check.end, at: this.world.now() })
    if (input.fetched >= check.end) return void this.awaited.delete(input)
    if (awaited !== undefined && input.fetched < awaited.end) return
    if (awaited !== undefined) this.passed.set(input, awaited)
    if (awaited !== undefined && this.isMerging) {
      this.readAsOf.set(input, Math.max(awaited.at, this.readAsOf.get(input) ?? 0))
      this.heldSince.delete(input)
    }
    this.awaited.set(input, check)
  }

  /** Fetches the end offsets of partitions without a buffered record. */
  private async fetchEndOffsets(inputs: readonly Input[]): Promise<void> {
    this.isFetchingEnds = true
    try {
      const { admin } = this.client
      const partitions = inputs.map(({ topic, partition }) => ({ topic, partition }))
      const request = { at: this.world.now(), batches: this.all.map(({ batchCount }) => batchCount) }
      const isShared = this.isMerging && inputs === this.all
      const fetching = isShared ? this.readers?.endOffsets(partitions) : undefined
      const ends = await this.outages.partitions.observe(fetching ?? admin.partitionOffsets(partitions, 'latest'))
      if (ends.includes(null)) this.outages.partitions.note()
      // An open transaction can block an input. After the idle timeout, the other inputs stop waiting for it. The
      // blocked input still counts as `unread`, so it holds back the watermark.
      const limit = this.world.now() - 2 * this.idleMs
      const isHeld = (input: Input): boolean => (this.heldSince.get(input) ?? Infinity) < limit
      // A merged input has to wait, because the hidden records can be older ones of the same keys.
      const isOverdue = (input: Input): boolean => isHeld(input) && !this.merged.has(input)
      for (const input of inputs) if (isHeld(input) && !isOverdue(input) && !input.isFull) this.warnOfWait(input)
      const stable = inputs.some(isOverdue) ? await admin.partitionOffsets(partitions, 'last-stable') : ends
      this.world.after(inputs.some((input) => isHeld(input) && !input.isFull) ? CHECKED_MS : RETRY_MS, () => {
        this.guard(() => {
          const now = this.world.now()
          for (const [at, input] of inputs.entries()) {
            this.ends.set(input, ends[at] ?? 0)
            if (input.skipMarkers() >= (ends[at] ?? Infinity)) this.heldSince.delete(input)
            else if (!this.heldSince.has(input)) this.heldSince.set(input, now)
            if (input.fetched >= ((isOverdue(input) ? stable : ends)[at] ?? Infinity)) {
              this.atEnd.set(input, now)
              this.readAsOf.set(input, request.at)
            }
            if (typeof ends[at] === 'number') this.noteEnd(input, { ...request, end: ends[at] })
          }
        })
        this.isFetchingEnds = false
        this.changed()
      })
    } catch (error) {
      this.isFetchingEnds = false
      if (!isRetriable(error)) this.failure = { error }
      this.changed()
    }
  }

  private warnOfWait({ topic, partition, fetched: offset }: Input): void {
    if (this.warnedOf === `${topic} ${partition} ${offset}`) return
    this.warnedOf = `${topic} ${partition} ${offset}`
    this.log.warn({ topic, partition, offset }, 'the task waits for the records that an open transaction hides')
  }

  /**
   * Runs a timer callback and catches its error. A timer has no caller to throw to, so the error is saved and thrown by
   * the next call to `heads`.
   */
  private guard(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.failure = { error }
    }
  }
}

import { isRetriable, type Logger } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { eachPartition, Input, type InputPosition, openFeed } from './input.ts'
import type { SharedReaders } from './shared-readers.ts'
import { MergeOrder } from './merge-order.ts'
import type { Topology } from '../../graph/topology.ts'
import type { Placements } from '../partitions/placements.ts'
import { isForeign, unreadPartition } from '../../task/merged-watermark.ts'
import { OutageWatch, type OutageWatchDeps } from '../outage-watch.ts'
import type { BoundedRun } from '../reprocessing/bounded-run.ts'
import type { UpstreamWait } from '../tasks/upstream-wait.ts'

/** The pause after a check of the end offsets. It is longer while an open transaction hides records. */
const PAUSE_MS = { usual: 5, held: 100 }

export interface InputsDeps extends OutageWatchDeps {
  readonly client: Client
  readonly topology: Pick<Topology, 'nodes'>
  readonly settings: OutageWatchDeps['settings'] & { readonly log: Logger }
  readonly watch: { readonly outage: Pick<OutageWatch, 'isRecent'> }
  readonly placements?: Pick<Placements, 'check'>
  readonly shared?: { readonly readers: SharedReaders; readonly bound?: Pick<BoundedRun, 'limit'> | undefined }
  readonly progress?: { readonly topicIds: Readonly<Record<string, string>> }
  readonly upstream?: ReadonlyMap<string, UpstreamWait>
  /** See `upstreamBacklogs`. */
  readonly backlogs?: ReadonlyMap<string, () => number>
  /** See `foreignKeyWaits`. */
  readonly isJoinable?: ReadonlyMap<string, (time: number) => boolean>
}

const NONE: readonly string[] = []

/** The partitions that a task reads of one topic. */
interface TopicInputs {
  readonly start: InputPosition
  readonly inputs: readonly Input[]
  readonly order: MergeOrder | undefined
}

/**
 * Reads a task's input partitions. The previous record of a key, or the row that an event needs, can be in any of them.
 * A record therefore waits until the other partitions are fetched as far as they reached when it was written.
 */
export class Inputs implements Disposable {
  /**
   * The topics that the last call of `heads` has left out. While a record waits for a foreign-key join, only the topics
   * that feed such a join go on, so that the record sees no later rows of the others.
   */
  held = NONE
  private readonly deps: InputsDeps
  private readonly topics: readonly TopicInputs[]
  private readonly all: readonly Input[]
  private readonly outage: OutageWatch
  private readonly idleMs: number
  private readonly createdAt: number
  /** The wall clock minus the monotonic clock, measured at `createdAt`. */
  private readonly startedAt: number
  private isFetchingEnds = false
  private wake: (() => void) | undefined
  private isWoken = false
  private warnedOf = ''
  private failure: { readonly error: unknown } | null = null

  /** Creates the inputs. Once a partition is seen to have no more records, that finding is trusted for `idleMs`. */
  constructor(deps: InputsDeps, positions: readonly InputPosition[], idleMs: number) {
    const { world, client, topology, placements, shared, progress } = deps
    this.deps = deps
    this.outage = new OutageWatch(deps)
    this.createdAt = world.now()
    this.startedAt = world.wallMs() - this.createdAt
    this.idleMs = idleMs
    const events = { changed: () => this.changed(), failed: (error: unknown) => this.fail(error) }
    this.topics = positions.map((start) => {
      const { topic, partition: task, merged } = start
      const partitions = eachPartition(start)
      const share = { task, topicId: progress?.topicIds[topic] ?? topic, size: partitions.length }
      const order = merged?.task && new MergeOrder(topology, topic, partitions.length)
      const check = (records: readonly ConsumedRecord[]) => placements?.check(topic, records)
      const inputs = partitions.map((position) => {
        const feed = (merged && shared?.readers.feed(position, share)) ?? openFeed(client, position)
        const limited = shared?.bound?.limit(feed, position) ?? feed
        return new Input(limited, position, { ...events, now: () => world.now(), check, order })
      })
      return { start, inputs, order }
    })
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
    const now = this.deps.world.now()
    let standsStillMs = 0
    for (const { head, readAsOf } of this.all)
      if (head === undefined)
        standsStillMs = Math.max(standsStillMs, now - this.idleMs - Math.max(readAsOf, this.createdAt))
    if (standsStillMs > 0 && !this.all.every((input) => this.isArriving(input))) void this.fetchEndOffsets()
    // Record timestamps are integers.
    return Math.floor((this.deps.settings.clock?.now() ?? this.startedAt + now) - standsStillMs)
  }

  /** `clock` without its pauses. */
  get now(): number {
    return Math.floor(this.deps.settings.clock?.now() ?? this.startedAt + this.deps.world.now())
  }

  /**
   * Returns the next record of each topic that has one, or an empty list if the task must first wait for a fetch. The
   * inputs read ahead meanwhile, so that one check of the end offsets covers all batches that have arrived by then.
   */
  heads(): ConsumedRecord[] {
    if (this.failure !== null) throw this.failure.error
    const only = this.all.length === 1 ? this.all[0]?.head : undefined
    return only === undefined ? this.allHeads() : [only]
  }

  /** Consumes one of the `heads`. */
  consume(record: ConsumedRecord): void {
    this.inputOf(record).consume()
  }

  /**
   * The topics that may have unprocessed records: those with buffered records, those with records that an open
   * transaction hides, and those not yet seen to be caught up. After a recent outage, all topics are included. A merged
   * input also has an entry for each such partition.
   */
  get unread(): string[] {
    const completeAt = ({ topic }: Input): number => this.deps.backlogs?.get(topic)?.() ?? -Infinity
    const isUnseen = (input: Input): boolean => input.head === undefined && input.readAsOf <= completeAt(input)
    const needsEnd = (input: Input): boolean =>
      isUnseen(input) && completeAt(input) < Infinity && !this.isArriving(input)
    if (this.all.some(needsEnd)) void this.fetchEndOffsets()
    const hadOutage = this.outage.isRecent || this.deps.watch.outage.isRecent
    return this.all
      .filter((input) => hadOutage || input.head !== undefined || isUnseen(input) || input.offset < input.end)
      .flatMap((input) => (input.isMerged ? [input.topic, unreadPartition(input)] : input.topic))
  }

  /** The offsets after the records that were consumed. */
  get offsets(): readonly InputPosition[] {
    return this.topics.map(({ start, inputs }) => {
      const offsets = inputs.map(({ offset }) => offset)
      const merged = start.merged?.task && { ...start.merged, task: { ...start.merged.task, offsets } }
      return { ...start, offset: offsets[merged ? start.partition : 0] as number, ...(merged && { merged }) }
    })
  }

  /** Waits until a record may be available, but for at most `ms`. */
  async wait(ms: number): Promise<void> {
    if (!this.isWoken) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = this.deps.world.after(ms, (this.wake = resolve))
      await promise
      timer.cancel()
    }
    this.isWoken = false
  }

  /** Wakes the current `wait`, or the next one. */
  changed(): void {
    this.isWoken = true
    this.wake?.()
  }

  [Symbol.dispose](): void {
    this.changed()
    for (const input of this.all) input.close()
  }

  private allHeads(): ConsumedRecord[] {
    const heads: ConsumedRecord[] = []
    const { isJoinable } = this.deps
    let writtenBy = -Infinity
    this.held = NONE
    for (const { inputs, order } of this.topics) {
      const head = order === undefined ? inputs[0]?.head : order.first(this.deps.world.wallMs())
      if (head === undefined) continue
      // The records of other tasks go first, and keep arriving, so the task's own backlog must not wait for each. They
      // only move the watermark, which the partition with the oldest unread record holds back.
      const time = isForeign(head) ? Math.min(...inputs.map((input) => input.writtenBy)) : this.inputOf(head).writtenBy
      if (!isForeign(head) && isJoinable?.get(head.topic)?.(time) === false) {
        this.held = [...isJoinable.keys()]
        continue
      }
      const canWait = order?.hasOwn === false && !inputs.some(({ isFull }) => isFull)
      if (canWait && !this.haveRead(time, [head])) continue
      heads.push(head)
      writtenBy = Math.max(writtenBy, time)
    }
    const free = this.held === NONE ? heads : heads.filter((head) => isForeign(head) || !this.held.includes(head.topic))
    return free.length === 0 || this.haveRead(writtenBy, free) ? free : []
  }

  /** Saves an error for the next call of `heads`. */
  private fail(error: unknown): void {
    this.failure = { error }
    this.changed()
  }

  private inputOf({ topic, partition }: ConsumedRecord): Input {
    if (this.all.length === 1) return this.all[0] as Input
    let at = 0
    while ((this.topics[at] as TopicInputs).start.topic !== topic) at++
    const { inputs } = this.topics[at] as TopicInputs
    return inputs[inputs.length === 1 ? 0 : partition] as Input
  }

  /** Whether all partitions but those of `heads` are fetched as of a time. If not, requests their end offsets. */
  private haveRead(time: number, heads: readonly ConsumedRecord[]): boolean {
    for (const input of this.all) {
      const { topic, head, isFull, readAsOf } = input
      if (isFull || heads.includes(head as ConsumedRecord)) continue
      const needed = this.deps.upstream?.get(topic)?.(time, readAsOf) ?? time
      if (readAsOf > needed) continue
      if (needed < Infinity && !this.isArriving(input)) void this.fetchEndOffsets()
      return false
    }
    return true
  }

  /** While known records are arriving, a new end offset would tell nothing. */
  private isArriving({ awaitedSince }: Input): boolean {
    return awaitedSince !== null && awaitedSince > this.deps.world.now() - PAUSE_MS.held
  }

  /** Fetches the end offsets of all partitions, unless a request is under way. */
  private async fetchEndOffsets(): Promise<void> {
    if (this.isFetchingEnds) return
    this.isFetchingEnds = true
    const { world, client, shared } = this.deps
    const partitions = this.all.map(({ topic, partition }) => ({ topic, partition }))
    try {
      const requestedAt = world.now()
      const fetching = shared?.readers.endOffsets(partitions) ?? client.admin.partitionOffsets(partitions, 'latest')
      const ends = await this.outage.observe(fetching)
      if (ends.includes(null)) this.outage.note()
      // An open transaction can block an input. After the idle timeout, the other inputs stop waiting for it. The
      // blocked input still counts as `unread`, so it holds back the watermark.
      const held = this.all.filter(({ awaitedSince }) => (awaitedSince ?? Infinity) < world.now() - 2 * this.idleMs)
      // A merged input has to wait, because the hidden records can be older ones of the same keys.
      for (const input of held) if (input.isMerged) this.warnOfWait(input)
      const overdue = held.filter(({ isMerged }) => !isMerged)
      const stable = overdue.length > 0 ? await client.admin.partitionOffsets(partitions, 'last-stable') : []
      world.after(held.length > 0 ? PAUSE_MS.held : PAUSE_MS.usual, () => {
        for (const [at, input] of this.all.entries()) {
          const end = ends[at]
          if (typeof end === 'number')
            input.noteEnd(end, requestedAt, overdue.includes(input) ? (stable[at] ?? end) : end)
        }
        this.isFetchingEnds = false
        this.changed()
      })
    } catch (error) {
      this.isFetchingEnds = false
      if (isRetriable(error)) this.changed()
      else this.fail(error)
    }
  }

  private warnOfWait({ topic, partition, fetched: offset }: Input): void {
    if (this.warnedOf === `${topic} ${partition} ${offset}`) return
    this.warnedOf = `${topic} ${partition} ${offset}`
    const { log } = this.deps.settings
    log.warn({ topic, partition, offset }, 'the task waits for the records that an open transaction hides')
  }
}

import { isRetriable } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { Input, type InputPosition } from './input.ts'
import { OutageWatch, type OutageWatchDeps } from '../outage-watch.ts'
import type { World } from '../world.ts'

/** How long a partition is assumed to stay caught up after a check. */
const CHECKED_MS = 100
const RETRY_MS = 5

export interface InputsDeps extends OutageWatchDeps {
  readonly client: Client
  readonly watch: { readonly outage: Pick<OutageWatch, 'isRecent'> }
}

/**
 * Interleaves the input partitions of a task by event time. A record therefore waits until any records available in the
 * other partitions have been fetched.
 */
export class Inputs {
  private readonly world: World
  private readonly client: Client
  private readonly all: readonly Input[]
  private readonly outages: { readonly partitions: OutageWatch; readonly cluster: Pick<OutageWatch, 'isRecent'> }
  private readonly idleMs: number
  private readonly testClock: { now(): number } | null
  /** When each input was last known to be caught up with its partition. */
  private readonly atEnd = new Map<Input, number>()
  private readonly createdAt: number
  /** The wall clock minus the monotonic clock, measured at `createdAt`. */
  private readonly startedAt: number
  /**
   * Since when each input has been waiting for records that its partition already has. An open transaction may be
   * holding them back.
   */
  private readonly heldSince = new Map<Input, number>()
  private isFetchingEnds = false
  private wake: (() => void) | null = null
  private isWoken = false
  private failure: { readonly error: unknown } | null = null

  /** A partition is treated as idle for up to `idleMs` after it was last seen to have no more records. */
  constructor(deps: InputsDeps, positions: readonly InputPosition[], idleMs: number) {
    const { world, client, settings, watch } = deps
    this.outages = { partitions: new OutageWatch(deps), cluster: watch.outage }
    this.world = world
    this.createdAt = world.now()
    this.startedAt = world.wallMs() - this.createdAt
    this.testClock = settings.clock
    this.client = client
    this.idleMs = idleMs
    this.all = positions.map((position) => new Input(client, position, () => this.changed()))
  }

  /**
   * The clock that advances event time. It is monotonic, so that a wall clock correction cannot close windows early.
   *
   * It pauses while the task cannot tell whether its partitions are idle, as during an outage, because their next
   * records may belong to open windows.
   */
  clock(): number {
    const now = this.world.now()
    const limit = now - this.idleMs
    const seen = (input: Input): number => this.atEnd.get(input) ?? this.createdAt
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
   * Returns the next record of each partition that has one, or an empty list if the task must first wait for a fetch.
   */
  heads(): ConsumedRecord[] {
    if (this.failure !== null) throw this.failure.error
    const only = this.all.length === 1 ? this.all[0]?.head : undefined
    if (only !== undefined) return [only]
    const heads: ConsumedRecord[] = []
    for (const { head } of this.all) if (head !== undefined) heads.push(head)
    if (heads.length === 0 || heads.length === this.all.length) return heads
    return this.areAtEnd(this.all.filter(({ head }) => head === undefined)) ? heads : []
  }

  /** Consumes one of the `heads`. */
  consume(record: ConsumedRecord): void {
    const input = this.all.find(({ topic }) => topic === record.topic) as Input
    input.consume()
    if (this.heldSince.size > 0) this.heldSince.delete(input)
  }

  /**
   * The topics that may have unprocessed records: those with buffered records, and those not yet seen to be caught up.
   * After a recent outage, all topics are included.
   */
  get unread(): string[] {
    const unseen = this.all.filter((input) => input.head === undefined && !this.atEnd.has(input))
    if (unseen.length > 0 && !this.isFetchingEnds) void this.fetchEndOffsets(unseen)
    if (this.outages.partitions.isRecent || this.outages.cluster.isRecent) return this.all.map(({ topic }) => topic)
    return this.all.filter((input) => input.head !== undefined || unseen.includes(input)).map(({ topic }) => topic)
  }

  /** The offsets after the records that were consumed. */
  get offsets(): readonly InputPosition[] {
    return this.all.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
  }

  /** Resolves when there may be a record, and after `ms` at the latest. */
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
    const unsure = empty.filter((input) => (this.atEnd.get(input) ?? -Infinity) < limit)
    if (unsure.length === 0) return true
    if (!this.isFetchingEnds) void this.fetchEndOffsets(unsure)
    return false
  }

  /** Fetches the end offsets of partitions without a buffered record. */
  private async fetchEndOffsets(inputs: readonly Input[]): Promise<void> {
    this.isFetchingEnds = true
    try {
      const { admin } = this.client
      const partitions = inputs.map(({ topic, partition }) => ({ topic, partition }))
      const ends = await this.outages.partitions.observe(admin.partitionOffsets(partitions, 'latest'))
      if (ends.includes(null)) this.outages.partitions.note()
      // Wait for an open transaction only as long as for an idle input, then continue without its records.
      const limit = this.world.now() - 2 * this.idleMs
      const isOverdue = (input: Input): boolean => (this.heldSince.get(input) ?? Infinity) < limit
      const stable = inputs.some(isOverdue) ? await admin.partitionOffsets(partitions, 'last-stable') : ends
      this.world.after(RETRY_MS, () => {
        this.guard(() => {
          const now = this.world.now()
          for (const [at, input] of inputs.entries()) {
            if (input.skipMarkers() >= (ends[at] ?? Infinity)) this.heldSince.delete(input)
            else if (!this.heldSince.has(input)) this.heldSince.set(input, now)
            if (input.offset >= ((isOverdue(input) ? stable : ends)[at] ?? Infinity)) this.atEnd.set(input, now)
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

  /** Runs a timer callback. An error has no caller to reach, so it is saved for `heads` to throw. */
  private guard(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.failure = { error }
    }
  }
}

import type { ConsumedRecord } from '@millrace/client'
import {
  type ChannelTimes,
  type Clock,
  finite,
  InputWatermark,
  isPlausible,
  type PartitionOptions,
  restoredTime,
} from './event-time.ts'

/** A record of another task, which only shows how far its partition has come in event time. */
export type ForeignRecord = ConsumedRecord & { readonly isForeign: true }

export function isForeign(record: ConsumedRecord): record is ForeignRecord {
  return (record as Partial<ForeignRecord>).isForeign === true
}

/** Names a partition of a merged input in the list of what is unread. Topic names have no spaces. */
export function unreadPartition({ topic, partition }: Pick<ConsumedRecord, 'topic' | 'partition'>): string {
  return `${topic} ${partition}`
}

/** The key under which the highest event time is stored beside the watermarks. */
const HIGHEST = 'highest'

/**
 * The watermark of a task that reads its keys from all partitions of a topic. Partitions do not receive their records
 * in step, so the watermark is that of the slowest active one. The idle clock starts from the highest event time.
 */
export class MergedWatermark extends InputWatermark {
  private readonly highest: InputWatermark
  private readonly partitions: { time: number; idleAt: number }[]
  private readonly timeoutMs: number
  /** Whether each partition has unread records. Such a partition is not idle, however long it has delivered none. */
  unread: readonly boolean[]

  constructor(partitions: number, options: PartitionOptions) {
    super(options)
    const { now, times, completeUntil } = options
    const idleMs = completeUntil === undefined ? options.idleMs : 0
    this.highest = new InputWatermark({ ...options, times: times[HIGHEST] ? { '': times[HIGHEST] } : times })
    this.partitions = Array.from({ length: partitions }, (_, partition) => {
      const [time, idleAt] = times[partition] ?? []
      return { time: restoredTime(time, now), idleAt: Math.min(idleAt ?? Infinity, now + idleMs) }
    })
    this.timeoutMs = idleMs
    this.unread = this.partitions.map(() => true)
  }

  override get highestTime(): number {
    return this.highest.time
  }

  override record(eventTime: number, writtenAt: number, clock: Clock, partition = 0): void {
    if (!isPlausible(eventTime, clock.realTime)) return
    const idleAt = clock.now + this.timeoutMs
    // When producers resume after a pause, any partition may be the first to get its records.
    if (clock.now >= this.highest.idleAt) for (const other of this.partitions) other.idleAt = idleAt
    this.highest.record(eventTime, writtenAt, clock)
    const reached = this.reachedBy(eventTime, writtenAt, clock.realTime)
    this.partitions[partition] = { time: Math.max(reached, this.partitions[partition]?.time ?? -Infinity), idleAt }
  }

  override idleClock(clock: Clock): number {
    return this.highest.idleClock(clock)
  }

  override update(clock: Clock, unread: { readonly hasUnread: boolean }): void {
    const { highest } = this
    highest.update(clock, unread)
    let slowest = Infinity
    this.idleAt = highest.idleAt
    let at = 0
    for (const { time, idleAt } of this.partitions) {
      if (this.unread[at++] === true || idleAt > clock.now) slowest = Math.min(slowest, time)
      if (idleAt > clock.now) this.idleAt = Math.min(this.idleAt, idleAt)
    }
    if (slowest < Infinity) this.time = Math.max(this.time, slowest)
    // Downstream steps ignore the clock of an input that has no watermark.
    else if (this.time === -Infinity)
      this.time = Math.min(...this.partitions.map(({ time }) => finite(time) ?? highest.time))
    this.isIdle = highest.isIdle
    this.clock = highest.clock
    this.upcoming = highest.upcoming
  }

  override snapshot(): ChannelTimes {
    const [highest = null, idleFrom = null] = this.highest.snapshot()[''] ?? []
    const partitions = this.partitions.map(
      ({ time, idleAt }, partition) => [partition, [finite(time), idleAt]] as const,
    )
    return { ...Object.fromEntries(partitions), '': [finite(this.time), idleFrom], [HIGHEST]: [highest, idleFrom] }
  }
}

import {
  type ChannelTimes,
  type Clock,
  finite,
  InputWatermark,
  isPlausible,
  type PartitionOptions,
} from './event-time.ts'

/** The key under which the highest event time is stored beside the watermark. */
const HIGHEST = 'highest'

/**
 * The watermark of a task that reads its keys from all partitions of a topic. Partitions do not receive their records
 * in step, so the watermark is that of the slowest active one. Once all are idle, it is the highest event time, as it
 * would be if the records had been in one partition.
 */
export class MergedWatermark extends InputWatermark {
  private readonly highest: InputWatermark
  private readonly partitions: { time: number; idleAt: number }[]
  private readonly timeoutMs: number

  constructor(partitions: number, options: PartitionOptions) {
    super(options)
    const { now, idleMs, times } = options
    this.highest = new InputWatermark({ ...options, times: times[HIGHEST] ? { '': times[HIGHEST] } : times })
    this.partitions = Array.from({ length: partitions }, () => ({ time: -Infinity, idleAt: now + idleMs }))
    this.timeoutMs = idleMs
  }

  override record(eventTime: number, writtenAt: number, clock: Clock, partition = 0): void {
    if (!isPlausible(eventTime, clock.realTime)) return
    const idleAt = clock.now + this.timeoutMs
    // When producers resume after a pause, any partition may be the first to get its records.
    if (clock.now >= this.highest.idleAt) for (const other of this.partitions) other.idleAt = idleAt
    this.highest.record(eventTime, writtenAt, clock)
    this.partitions[partition] = { time: Math.max(eventTime, this.partitions[partition]?.time ?? -Infinity), idleAt }
  }

  override idleClock(clock: Clock): number {
    return this.highest.idleClock(clock)
  }

  override update(clock: Clock, unread: { readonly hasUnread: boolean }): void {
    const { highest } = this
    highest.update(clock, unread)
    let slowest = highest.time
    this.idleAt = highest.idleAt
    for (const { time, idleAt } of highest.isIdle ? [] : this.partitions) {
      if (idleAt <= clock.now) continue
      slowest = Math.min(slowest, time)
      this.idleAt = Math.min(this.idleAt, idleAt)
    }
    this.time = Math.max(this.time, slowest)
    this.isIdle = highest.isIdle
    this.clock = highest.clock
    this.upcoming = highest.upcoming
  }

  override snapshot(): ChannelTimes {
    const [time = null, idleFrom = null] = this.highest.snapshot()[''] ?? []
    return { '': [finite(this.time), idleFrom], [HIGHEST]: [time, idleFrom] }
  }
}

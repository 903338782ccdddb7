// The model of time, as docs/internals/streams-time.md describes it: the event time of a record, the watermark of a
// partition, the watermark of a step, and the clock. This module is pure.
import { assert } from '@millrace/base'
import type { RecordHeader } from '@millrace/client'

const DAY_MS = 86_400_000
/**
 * An idle input still holds back the watermark if an upstream timer will soon send it a result. "Soon" means within the
 * input's `delayMs` plus this time. Without the limit, a timer that is a month away would stall the other inputs.
 */
const MAX_HOLD_MS = 2 * 3_600_000
/** The time that a task needs to restart and discover the upstream tasks of added partitions. */
const DISCOVERY_MS = 60_000

/** A reading of the clock. */
export interface Clock {
  /** The time for measuring durations. It is monotonic, so that a system clock correction cannot close windows. */
  readonly now: number
  /** The time for comparisons with event times. It can be ahead of `now` after a clock correction or a suspend. */
  readonly realTime: number
}

/**
 * Whether a timestamp is at most a day in the future. Later ones are assumed to come from a wrong clock, and do not
 * advance watermarks, expire state or wait for timers.
 */
export function isPlausible(time: number, realTime: number): boolean {
  return time <= realTime + DAY_MS
}

/** The default of `message.timestamp.after.max.ms`. */
export const MAX_AHEAD_MS = 3_600_000

/**
 * Returns the timestamp of a result that combines a record with stored data. It is the later of their times, unless the
 * stored one is so far in the future that topics reject it. One wrong date would otherwise fail all results of its key.
 */
export function resultTime(own: number, stored: number, realTime: number): number {
  return stored > own && stored <= realTime + MAX_AHEAD_MS ? stored : own
}

/**
 * Restores a stored watermark. An implausible one is discarded, because it came from a wrong clock and would make every
 * record late.
 */
export function restoredTime(time: number | null | undefined, now: number): number {
  return typeof time === 'number' && isPlausible(time, now) ? time : -Infinity
}

/** What a partition or a step reports downstream. */
export interface Watermark {
  /** The event time reached so far. Only records advance it. */
  readonly time: number
  readonly isIdle: boolean
  /**
   * An estimate of the current event time of an idle input: real time, minus the amount by which the input's records
   * were lagging. The estimate fires timers, but unlike `time` it does not make records late.
   */
  readonly clock: number
  /** The earliest event time of a result that an upstream timer will emit, or Infinity. */
  readonly next: number
  /** How long the upstream steps delay their results. */
  readonly delayMs: number
  /**
   * The event time that the input is about to reach: the time of its next record, or an estimate from real time if it
   * has no unread records.
   */
  readonly upcoming?: number
}

/**
 * Combines the watermarks of several inputs by taking the minimum over the active ones. An idle input is ignored,
 * unless an upstream timer will soon emit a result into it. The combined watermark then stays below that result's time,
 * so that the result is not late.
 */
function minimum(inputs: Iterable<Watermark>): Watermark {
  let active = Infinity
  let idle = Infinity
  let hold = Infinity
  let next = Infinity
  let clock = -Infinity
  let delayMs = 0
  for (const input of inputs) {
    next = Math.min(next, input.next)
    delayMs = Math.max(delayMs, input.delayMs)
    if (!input.isIdle) active = Math.min(active, input.time)
    else if (input.time > -Infinity) {
      idle = Math.min(idle, input.time)
      clock = Math.max(clock, input.clock)
      const waitMs = input.next - Math.max(input.time, input.clock)
      if (waitMs <= input.delayMs + MAX_HOLD_MS) hold = Math.min(hold, input.next - 1)
    }
  }
  if (active < Infinity) return { time: Math.min(active, hold), isIdle: false, clock: -Infinity, next, delayMs }
  return { time: idle < Infinity ? idle : -Infinity, isIdle: true, clock: Math.min(clock, hold), next, delayMs }
}

/**
 * The message that carries a task's `Watermark` through a repartition topic. `time` is null if the task has not seen a
 * record yet. It is also null in the marker with which a previously idle task starts a commit.
 */
export interface Marker {
  /** The ID of the sending task. */
  readonly from: string
  readonly time: number | null
  readonly isIdle: boolean
  readonly next?: number
  /** `clock` minus `time`. Default: 0. */
  readonly aheadMs?: number
}

const MARKER = 'millrace-time'

/** Encodes a marker as headers. A marker record has no key or value. */
export function markerHeaders(marker: Marker): readonly RecordHeader[] {
  return [{ key: MARKER, value: Buffer.from(JSON.stringify(marker)) }]
}

export function readMarker(headers: readonly RecordHeader[]): Marker | null {
  const header = headers.length === 1 ? headers[0] : undefined
  if (header?.key !== MARKER || header.value === null) return null
  return JSON.parse(Buffer.from(header.value).toString()) as Marker
}

/**
 * A watermark as stored in the metadata of a committed offset. While the input is idle, its event time is estimated as
 * `time + (now - idleFrom)`. `idleFrom` is null for an active upstream task.
 */
type ChannelTime = readonly [time: number | null, idleFrom: number | null, next?: number]

/** The watermark of each upstream task. The empty key holds the watermark of the partition itself. */
export type ChannelTimes = Readonly<Record<string, ChannelTime>>

export function finite(time: number): number | null {
  return Number.isFinite(time) ? time : null
}

export interface PartitionOptions {
  readonly idleMs: number
  readonly now: number
  /** The watermarks stored with the last commit, as returned by `snapshot`. */
  readonly times: ChannelTimes
  /** Whether a timestamp can move the watermark beyond the clock, because a test lets time pass by timestamps. */
  readonly trustsTimestamps?: boolean | undefined
  /**
   * Set in a bounded run. An input that is read to its end is idle at once, and its clock stands at this time, up to
   * which it is known to be complete.
   */
  readonly completeUntil?: number | undefined
}

/** The watermark of a partition of an input topic: the highest event time that its records have reached. */
export class InputWatermark implements Watermark {
  // V8 updates a time in place only if its field has never been undefined, so each has an initializer.
  time: number = -Infinity
  isIdle = false
  clock = -Infinity
  upcoming = -Infinity
  readonly next = Infinity
  readonly delayMs = 0
  /** When the partition becomes idle, unless a record arrives first. */
  idleAt: number = Infinity
  private readonly idleMs: number
  /** How far the watermark was behind the clock when the last record arrived. */
  private lagMs = Infinity
  /** The lag from before the task started, or null once the startup backlog has been read. */
  private backlogLagMs: number | null
  private readonly trustsTimestamps: boolean
  private readonly completeUntil: number | undefined

  constructor({ idleMs, now, times, trustsTimestamps = false, completeUntil }: PartitionOptions) {
    this.completeUntil = completeUntil
    this.trustsTimestamps = trustsTimestamps
    const [time, idleFrom] = times[''] ?? []
    this.idleMs = idleMs
    this.time = restoredTime(time, now)
    const isEmpty = this.time === -Infinity
    this.idleAt = isEmpty ? now : Math.min(idleFrom ?? Infinity, now + idleMs)
    this.lagMs = this.backlogLagMs = isEmpty ? 0 : Math.max(0, this.idleAt - idleMs - this.time)
  }

  /** The highest event time that any partition of this input has reached. */
  get highestTime(): number {
    return this.time
  }

  record(eventTime: number, writtenAt: number, { now, realTime }: Clock, _partition?: number): void {
    if (!isPlausible(eventTime, realTime)) return
    this.time = Math.max(this.time, this.reachedBy(eventTime, writtenAt, realTime))
    this.idleAt = now + this.idleMs
    this.lagMs = now - this.time
    // While reading the backlog at startup, measure the lag up to the record's write time rather than up to now.
    // Counting the task's downtime as lag would delay the closing of windows that ended during the downtime. This
    // applies only if the lag is under a day.
    if (this.backlogLagMs !== null && this.lagMs < DAY_MS)
      this.lagMs = Math.min(this.lagMs, Math.max(this.backlogLagMs, writtenAt - this.time))
  }

  /**
   * Returns the event time that a record shows its input to have reached. No event happens after its record was
   * written, or in the future, so one producer with a fast clock cannot make the records of the others late.
   */
  protected reachedBy(eventTime: number, writtenAt: number, realTime: number): number {
    // A record without a timestamp has -1.
    return Math.min(eventTime, writtenAt < 0 ? Infinity : writtenAt, this.trustsTimestamps ? Infinity : realTime)
  }

  idleClock({ now, realTime }: Clock): number {
    if (this.completeUntil !== undefined) return Math.min(realTime, this.completeUntil)
    return Math.min(realTime, now - this.lagMs) - this.idleMs
  }

  update(clock: Clock, { hasUnread }: { readonly hasUnread: boolean }): void {
    if (!hasUnread) this.backlogLagMs = null
    this.isIdle = !hasUnread && (clock.now >= this.idleAt || this.completeUntil !== undefined)
    this.upcoming = hasUnread ? -Infinity : this.idleClock(clock)
    this.clock = this.isIdle ? this.upcoming : -Infinity
  }

  snapshot(): ChannelTimes {
    return { '': [finite(this.time), finite(this.time + this.lagMs + this.idleMs)] }
  }
}

/** The last marker of an upstream task. */
interface Writer {
  readonly task: string
  readonly time: number
  /**
   * Used to estimate the event time of an idle upstream task, as `time + (now - idleFrom)`. Null while that task is
   * active: it may still have older records to read, so no estimate is possible.
   */
  readonly idleFrom: number | null
  readonly next: number
  /** Whether this entry comes from the last commit, and no marker has confirmed it since. */
  readonly isRestored: boolean
  /**
   * When to stop waiting for this upstream task if it sends no further marker. Infinity for the tasks that are known to
   * exist in the current application version.
   */
  readonly expiresAt: number
}

/**
 * Identifies an upstream task by its partition number alone: task `1_3` gives `3`. The sub-topology number is dropped,
 * because it can change between application versions.
 */
function writerId(task: string): string {
  return task.slice(task.lastIndexOf('_') + 1)
}

/** The watermark of a partition of a repartition topic: the minimum over the tasks that write to it. */
export class RepartitionWatermark implements Watermark {
  time: number
  isIdle = false
  clock = -Infinity
  upcoming = -Infinity
  next = Infinity
  readonly delayMs: number
  /**
   * When to stop waiting for upstream tasks that were idle at the last commit. They may have received records since, so
   * each counts as active until this time, or until it sends a marker. Set to `idleMs` after the partition is first
   * read to its end.
   */
  idleAt = Infinity
  private awaitsWriters = true
  private awaitsMarker = false
  private readonly idleMs: number
  private readonly maxClock: number
  private readonly writers = new Map<string, Writer>()

  constructor(tasks: readonly string[], delayMs: number, { idleMs, now, times, completeUntil }: PartitionOptions) {
    this.maxClock = (completeUntil ?? Infinity) - delayMs
    this.idleMs = idleMs
    this.delayMs = delayMs
    this.time = restoredTime(times['']?.[0], now)
    const stored = new Map(Object.entries(times).map(([task, time]) => [writerId(task), time]))
    // The last commit may hold only the overall watermark, because the per-task entries did not fit into its metadata.
    // Treat an upstream task without an entry as idle. An idle task sends no further markers, so waiting for it would
    // stall the watermark.
    const unknown: ChannelTime = [null, stored.has('') ? now : null]
    for (const task of tasks) {
      const [time, idleFrom, next = Infinity] = stored.get(writerId(task)) ?? unknown
      const writer = { task, time: restoredTime(time, now), idleFrom, next, isRestored: true, expiresAt: Infinity }
      this.writers.set(writerId(task), writer)
    }
  }

  /** Whether a timeout will end the wait for an upstream task that is unknown, or was idle before this task started. */
  get isAwaitingWriters(): boolean {
    const isAwaited = ({ isRestored, idleFrom, next, expiresAt }: Writer): boolean =>
      expiresAt < Infinity
        ? idleFrom === null || next < Infinity
        : isRestored && idleFrom !== null && this.awaitsWriters
    return this.writers.values().some(isAwaited)
  }

  /**
   * Notes that a data record has arrived. The partition then counts as active until the next marker. More records of
   * the same upstream commit may follow, and only the marker at the end of that commit tells whether its task is idle.
   */
  record(): void {
    this.awaitsMarker = true
    this.isIdle = false
    this.clock = -Infinity
  }

  /**
   * Applies a watermark marker from an upstream task. A task that is not known yet is tracked only for a limited time.
   * It may be the task of a newly added partition, but it may also belong to an older application version and never
   * send another marker.
   */
  marker({ from: task, time: reported, isIdle, next = Infinity, aheadMs = 0 }: Marker, now: number): void {
    const last = this.writers.get(writerId(task))
    const time = Math.max(reported ?? -Infinity, last?.time ?? -Infinity)
    // `reported` can be below `time` if a new application version delays its results longer. An idle task's estimated
    // event time must still start from `reported`. The estimate is `time + (now - idleFrom)`, so add the difference to
    // `idleFrom`.
    const idleFrom = isIdle ? now - aheadMs + (reported === null ? 0 : time - reported) : null
    const expiresAt = last?.expiresAt === Infinity ? Infinity : now + this.idleMs + DISCOVERY_MS
    this.writers.set(writerId(task), { task, time, idleFrom, next, isRestored: false, expiresAt })
    // The tasks with another suffix have been replaced by those that are expected.
    if (expiresAt === Infinity)
      for (const id of this.writers.keys()) if (id.split('/')[1] !== task.split('/')[1]) this.writers.delete(id)
    this.awaitsMarker = false
  }

  update({ now, realTime }: Clock, { hasUnread }: { readonly hasUnread: boolean }): void {
    if (!hasUnread) this.idleAt = Math.min(this.idleAt, now + this.idleMs)
    if (!hasUnread && now >= this.idleAt) this.awaitsWriters = false
    if (!hasUnread)
      for (const [id, { expiresAt, idleFrom, next }] of this.writers)
        if (now >= expiresAt && (idleFrom === null || next < Infinity)) this.writers.delete(id)
    const all = minimum(
      Array.from(this.writers.values(), ({ time, idleFrom, next, isRestored }) => {
        const isIdle = idleFrom !== null && !(isRestored && this.awaitsWriters)
        const clock = isIdle ? Math.min(realTime, this.maxClock, time + now - idleFrom) : -Infinity
        return { time, isIdle, clock, next, delayMs: this.delayMs }
      }),
    )
    this.time = Math.max(this.time, all.time)
    this.isIdle = all.isIdle && !hasUnread && !this.awaitsMarker
    this.clock = this.isIdle ? all.clock : -Infinity
    this.next = all.next
  }

  snapshot(): ChannelTimes {
    const times: Record<string, ChannelTime> = this.time === -Infinity ? {} : { '': [this.time, null] }
    for (const { task, time, idleFrom, next } of this.writers.values())
      if (time > -Infinity || idleFrom !== null)
        times[task] = next === Infinity ? [finite(time), idleFrom] : [finite(time), idleFrom, next]
    return times
  }
}

export interface StepTiming {
  /** The grace period. */
  readonly lateMs: number
  /** How far, in event time, the step's results may lag behind its inputs. */
  readonly delayMs: number
  /** Returns the highest event time up to which the clock may currently fire timers. */
  readonly clockLimit?: (() => number) | undefined
}

/**
 * Tracks the watermark of a step or sink. The fields inherited from `Watermark` describe the step's output, not its
 * inputs.
 */
export class StepWatermark implements Watermark {
  time = -Infinity
  isIdle = false
  clock = -Infinity
  next = Infinity
  readonly delayMs: number
  private readonly inputs: readonly Watermark[]
  private readonly timing: StepTiming
  private input: Watermark
  /** The highest input watermark so far. It does not go back when an idle input resumes with older records. */
  private highestInput = -Infinity
  private closedTime = -Infinity
  /** One entry per row in an asynchronous call, oldest first. `time` is the input watermark when the row arrived. */
  private readonly holds = new Set<{ readonly time: number }>()

  /** `reached` is the value that `snapshot` returned at the last commit. */
  constructor(inputs: readonly Watermark[], timing: StepTiming, reached: number) {
    assert(timing.lateMs >= 0 && timing.delayMs >= 0, 'a step has a negative grace period or delay')
    this.inputs = inputs
    this.timing = timing
    this.input = minimum(inputs)
    this.highestInput = reached
    this.delayMs = this.input.delayMs + timing.delayMs
  }

  /**
   * The event time that the inputs have reached, assuming that no upstream timer is due. It is valid even before the
   * first `advance`.
   */
  get reached(): number {
    const times = this.inputs.map((input) =>
      input instanceof StepWatermark ? input.reached - input.timing.delayMs : input.time,
    )
    return Math.max(this.highestInput, Math.min(...times))
  }

  /** The event time that all inputs are about to reach. */
  get upcomingInput(): number {
    return Math.min(...this.inputs.map(({ time, clock, upcoming = time }) => Math.max(time, clock, upcoming)))
  }

  get upcoming(): number {
    return this.holds.size > 0 ? this.time : Math.min(this.upcomingInput - this.timing.delayMs, this.next - 1)
  }

  /**
   * The watermark as the step's operator sees it: the minimum over the active inputs, less the grace period. It never
   * moves back.
   */
  get closed(): number {
    return this.closedTime
  }

  /** Event-time timers up to this time are due. */
  get due(): number {
    return Math.max(this.closedTime, this.input.clock - this.timing.lateMs)
  }

  close(time: number): void {
    assert(time < Infinity, 'a watermark is not a time')
    if (time > this.closedTime) this.closedTime = time
  }

  /** Reads the current input watermarks. The step then fires its timers and calls `publish`. */
  advance({ realTime }: Clock): void {
    // Fast path for a single input, because this runs for every record.
    const only = this.inputs.length === 1 ? this.inputs[0] : undefined
    this.input = only?.isIdle === false ? only : minimum(this.inputs)
    const limit = this.input.isIdle ? this.timing.clockLimit?.() : undefined
    if (limit !== undefined && limit < this.input.clock) this.input = { ...this.input, clock: limit }
    assert(this.input.clock <= realTime, 'the idle clock is ahead of real time')
    this.highestInput = Math.max(this.highestInput, this.input.time)
    this.close(this.highestInput - this.timing.lateMs)
  }

  /**
   * Updates the watermark that downstream steps see. Unfired due timers and pending asynchronous calls hold it back, so
   * that their results are not late.
   */
  publish(nextTimer: number): void {
    const { input, holds } = this
    const { lateMs, delayMs } = this.timing
    const hasDue = nextTimer <= this.due
    this.isIdle = input.isIdle && !hasDue && holds.size === 0
    this.clock = this.isIdle ? input.clock - delayMs : -Infinity
    if (hasDue) return
    const oldest = holds.size === 0 ? undefined : holds.values().next().value
    const time = (oldest?.time ?? this.highestInput) - delayMs
    assert(time >= this.time, 'the watermark of a step has moved back')
    this.time = time
    this.next = Math.min(input.next, nextTimer + lateMs) - delayMs
  }

  /**
   * Holds back the output watermark until the returned function is called, so that the current row's results are not
   * late.
   */
  hold(): () => void {
    const hold = { time: this.highestInput }
    this.holds.add(hold)
    return () => this.holds.delete(hold)
  }

  /**
   * Returns how much real time must pass until a timer fires on idle inputs. Returns Infinity if real time alone cannot
   * fire it, because an input is active or an upstream result has to arrive first.
   */
  untilDue(timer: number): number {
    const { clock, next } = this.input
    return clock === next - 1 ? Infinity : timer + this.timing.lateMs - clock
  }

  /** Returns the `reached` time to commit, or null if it can be derived from the partitions' watermarks. */
  snapshot(): number | null {
    const isAhead = this.inputs.some(
      (input) => input.time < this.highestInput || (input instanceof StepWatermark && input.snapshot() !== null),
    )
    return isAhead ? finite(this.highestInput) : null
  }
}

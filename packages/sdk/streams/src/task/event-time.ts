import type { RecordHeader } from '@millrace/client'

/** The watermark that a task sends downstream through a repartition topic. `time` is null before its first record. */
export interface Marker {
  /** The id of the task. */
  readonly from: string
  readonly time: number | null
  readonly isIdle: boolean
  /** For an idle task, as in `Reached`. Missing if no result is pending, and in markers of earlier versions. */
  readonly next?: number
  /** How far ahead of `time` the clock of an idle task was. Missing for 0, and in markers of earlier versions. */
  readonly aheadMs?: number
}

const MARKER = 'millrace-time'

/** The header of a record that is a marker: it has neither key nor value. */
export function markerHeaders(marker: Marker): readonly RecordHeader[] {
  return [{ key: MARKER, value: Buffer.from(JSON.stringify(marker)) }]
}

export function readMarker(headers: readonly RecordHeader[]): Marker | null {
  const header = headers.length === 1 ? headers[0] : undefined
  if (header?.key !== MARKER || header.value === null) return null
  return JSON.parse(Buffer.from(header.value).toString()) as Marker
}

/**
 * The progress of event time at a point in the graph.
 *
 * Only records advance the watermark. When all inputs are idle, event time advances with the clock, so that the last windows close. That time is tracked
 * separately, because more records may arrive: when one does, both are equal again.
 */
export interface Reached {
  /** The watermark, as derived from records. It never decreases. */
  readonly time: number
  /** `time`, or later if this point is idle. */
  readonly clock: number
  /** An idle point does not hold back the others. */
  readonly isIdle: boolean
  /** The earliest timestamp of the results that the clock will emit here. Infinity: none is pending. */
  readonly next: number
}

/** The watermark of a channel, since when it is idle, and `next` if a result is pending. */
type ChannelTime = readonly [time: number | null, idleFrom: number | null, next?: number]

/** By channel. The one with the empty name has the time of the source. Earlier versions have no `next`. */
export type ChannelTimes = Readonly<Record<string, ChannelTime>>

/** The topic of a source, or one of the tasks that write to its repartition topic. */
interface Channel {
  /** The id of the task; empty for a topic. */
  readonly name: string
  time: number
  /** From then on event time advances with the clock. Infinity for a task that is active or has not reported yet: only it knows what it still has to read. */
  idleFrom: number
  /** It is not idle before this time, even without records: after a restart, there may be records from the downtime. */
  activeUntil: number
  next: number
  /** Whether the task has sent a marker since the start. */
  hasReported: boolean
}

/** A record this far ahead of the clock does not advance the watermark, or all others would be late. */
export const MAX_AHEAD_MS = 86_400_000
/** Records that existed at the start are assumed to have arrived at about their event time, unless they are older than this. */
const RECENT_MS = 86_400_000

/**
 * The partition of a task, which identifies it among the writers of a topic: they all belong to one sub-topology. The sub-topology number, which comes first
 * in the ID, changes in an application version that has more sub-topologies before it.
 */
function partitionOf(task: string): string {
  return task.slice(task.lastIndexOf('_') + 1)
}

export interface SourceTimeOptions {
  readonly idleMs: number
  /** The tasks that write to the topic; null for an input topic. */
  readonly tasks: readonly string[] | null
  readonly now: number
  /** The times of an earlier run. */
  readonly times: ChannelTimes
}

/** The watermark of a source. A topic is idle if it has had no records for longer than `idleMs`, or has none at all. */
export class SourceTime implements Reached {
  time: number
  clock = -Infinity
  next = Infinity
  isIdle = true
  private isStale = true
  private isUnread = false
  /** Whether it reads records that existed at the start. */
  private isCatchingUp = true
  /** By then, each active task that writes to the topic has reported. */
  private allReportedAt = Infinity
  private held = Infinity
  private updatedAt = -Infinity
  private readonly idleMs: number
  /** By partition of the task. */
  private readonly channels: ReadonlyMap<string, Channel>

  constructor({ idleMs, tasks, now, times }: SourceTimeOptions) {
    this.idleMs = idleMs
    const before = new Map(Object.entries(times).map(([task, reached]) => [partitionOf(task), reached]))
    // The clock was wrong if a time is so far ahead.
    const timeIn = (time: number | null): number => (time === null || time > now + MAX_AHEAD_MS ? -Infinity : time)
    // A source with a known watermark has had markers from all of its tasks, but there may have been too many to store. Each gets some time to report again.
    const unknown: ChannelTime = [null, tasks !== null && before.has('') ? now + idleMs : null]
    const channel = (name: string): Channel => {
      const [last, since, next = Infinity] = before.get(partitionOf(name)) ?? unknown
      const time = timeIn(last)
      const common = { name, time, next, hasReported: false }
      if (tasks === null) {
        const idleFrom = time === -Infinity ? now : Math.min(since ?? Infinity, now + idleMs)
        return { ...common, idleFrom, activeUntil: -Infinity }
      }
      // A task reports only once that it is idle, so this must be known after a restart, too.
      return { ...common, idleFrom: since ?? Infinity, activeUntil: time === -Infinity ? -Infinity : now + idleMs }
    }
    this.channels = new Map((tasks ?? ['']).map((name) => [partitionOf(name), channel(name)]))
    this.time = timeIn(before.get('')?.[0] ?? null)
  }

  record(time: number, now: number): void {
    const channel = this.channels.get('')
    if (channel === undefined) return
    const isPlausible = time <= now + MAX_AHEAD_MS
    if ((isPlausible && time > channel.time) || channel.activeUntil <= now) this.isStale = true
    if (isPlausible && time > channel.time) channel.time = time
    channel.activeUntil = now + this.idleMs
    const cameAt = this.isCatchingUp && time <= now && time > now - RECENT_MS ? time : now
    channel.idleFrom = cameAt + this.idleMs
  }

  /** Whether the topic has records that were not processed yet: then it is not idle. */
  setUnread(isUnread: boolean, now: number): void {
    if (isUnread === this.isUnread) return
    this.isStale = true
    this.isUnread = isUnread
    if (!isUnread) this.isCatchingUp = false
    if (this.channels.has('') || (isUnread && now >= this.allReportedAt)) return
    if (!isUnread) this.allReportedAt = Math.min(this.allReportedAt, now + this.idleMs)
    // A task that was idle may have records by now, and be about to start, too. Its marker may be among the unread records.
    for (const channel of this.channels.values())
      if (!channel.hasReported) channel.activeUntil = isUnread ? Infinity : this.allReportedAt
  }

  /** Its progress when a record of another topic with this timestamp is processed: earlier timestamps come first. */
  at(passing: number): number {
    return this.isUnread && this.channels.has('') ? Math.max(this.time, passing) : this.time
  }

  marker({ from, time, isIdle, next, aheadMs = 0 }: Marker, now: number): void {
    const channel = this.channels.get(partitionOf(from))
    if (channel === undefined) return
    const hasMoved = time !== null && time > channel.time
    if (!isIdle) channel.idleFrom = Infinity
    else if (hasMoved || channel.idleFrom === Infinity) channel.idleFrom = now - aheadMs
    if (hasMoved) channel.time = time
    channel.next = next ?? Infinity
    channel.activeUntil = -Infinity
    channel.hasReported = true
    this.isStale = true
  }

  /** Returns whether something has changed. */
  update(now: number): boolean {
    // Most records change nothing, and there may be hundreds of writers.
    if (!this.isStale && now === this.updatedAt) return false
    this.isStale = false
    this.updatedAt = now
    const { time, clock, next, isIdle } = this
    const reached = new Merged()
    for (const channel of this.channels.values()) {
      const { idleFrom, activeUntil, time: own } = channel
      const isIdleNow = now >= idleFrom && now >= activeUntil
      reached.add(own, isIdleNow ? own + (now - idleFrom) : own, { isIdle: isIdleNow, next: channel.next })
    }
    this.time = Math.max(time, reached.time)
    this.isIdle = reached.isIdle && !this.isUnread
    this.clock = this.isIdle ? Math.max(this.time, reached.clock) : this.time
    this.next = reached.next
    this.held = reached.held
    return this.time > time || this.clock !== clock || this.isIdle !== isIdle || this.next !== next
  }

  /** When the clock alone may advance event time to `time`. Infinity: it cannot. */
  reaches(time: number, now: number): number {
    if (time === Infinity || this.clock >= time || this.held < time) return Infinity
    let first = Infinity
    for (const { idleFrom, activeUntil, time: own } of this.channels.values()) {
      const from = Math.max(idleFrom, activeUntil)
      first = Math.min(first, now < from ? from : idleFrom + time - own)
    }
    return first
  }

  /** For the next run. */
  times(): ChannelTimes {
    const finite = (time: number): number | null => (Number.isFinite(time) ? time : null)
    const own = { name: '', time: this.time, idleFrom: Infinity, next: Infinity }
    return Object.fromEntries(
      Array.from([own, ...this.channels.values()], ({ name, time, idleFrom, next }): [string, ChannelTime] => [
        name,
        [finite(time), finite(idleFrom), ...(next === Infinity ? ([] as const) : ([next] as const))],
      ]).filter(([, [time, idleFrom]]) => time !== null || idleFrom !== null),
    )
  }
}

/**
 * An idle input with results that the clock will emit holds back the others until then, or those results would be late. The wait is limited to this, such as for
 * a timer in a month.
 */
const MAX_HELD_MS = 2 * 3_600_000

/** Merges the watermarks of several inputs. Idle inputs are considered only if all are idle. */
class Merged {
  isIdle = true
  next = Infinity
  /** Just before the next result that an idle input emits. */
  held = Infinity
  private least = Infinity
  private minIdle = Infinity
  private furthest = -Infinity

  add(time: number, clock: number, { isIdle, next }: Pick<Reached, 'isIdle' | 'next'>): void {
    if (next < this.next) this.next = next
    if (!isIdle) {
      this.isIdle = false
      if (time < this.least) this.least = time
    } else if (time > -Infinity) {
      if (time < this.minIdle) this.minIdle = time
      if (clock > this.furthest) this.furthest = clock
      if (next <= this.held && next - clock <= MAX_HELD_MS) this.held = next - 1
    }
  }

  get time(): number {
    if (!this.isIdle) return Math.min(this.least, this.held)
    return this.minIdle === Infinity ? -Infinity : this.minIdle
  }

  get clock(): number {
    return Math.min(this.furthest, this.held)
  }
}

export interface NodeTimeOptions {
  /** Results are emitted up to this long after the watermark has passed them. */
  readonly delayMs: number
  /** Advances the event time of a step, and returns when its next timer is due. */
  readonly onTime: ((time: number, clock: number) => number) | null
  /** `reached` of an earlier run. */
  readonly reached: number
}

/** The watermark of a step or sink, derived from those of its inputs. */
export class NodeTime implements Reached {
  /** These are for the downstream nodes. */
  time = -Infinity
  clock = -Infinity
  next = Infinity
  isIdle = true
  /** The watermark for this node. */
  reached: number
  /** The minimum lag of this watermark behind that of the sources. */
  readonly behindMs: number
  private readonly inputs: readonly Reached[]
  private readonly options: NodeTimeOptions
  /** The event times at the arrival of the rows that are still in the node. */
  private readonly held = new Set<{ readonly time: number }>()

  constructor(inputs: readonly Reached[], options: NodeTimeOptions) {
    this.inputs = inputs
    this.options = options
    this.reached = options.reached
    this.behindMs = Math.max(
      0,
      ...inputs.map((input) => (input instanceof NodeTime ? input.behindMs + input.options.delayMs : 0)),
    )
  }

  /** Whether the watermark is ahead of what the inputs currently report, because one of them was idle. */
  get isAhead(): boolean {
    return this.reached > Math.min(...this.inputs.map(({ time }) => time))
  }

  /** Downstream nodes receive the watermark after all rows that its timers emit. */
  update(): void {
    const { delayMs, onTime } = this.options
    const all = this.merged()
    if (all.time > this.reached) this.reached = all.time
    const clock = all.isIdle ? Math.max(this.reached, all.clock) : this.reached
    const due = onTime?.(this.reached, clock) ?? Infinity
    // Other timers are due, and have to wait. Until then nothing changes for the downstream nodes.
    if (due <= clock) return void (this.isIdle = false)
    this.isIdle = all.isIdle && this.held.size === 0
    this.time = this.behindHeld(this.reached) - delayMs
    this.clock = this.isIdle ? clock - delayMs : this.time
    this.next = Math.min(all.next, due) - delayMs
  }

  /** This runs for every record. Most steps have one input, and while it is not idle, there is nothing to merge. */
  private merged(): Reached {
    const [first] = this.inputs
    if (first !== undefined && !first.isIdle && this.inputs.length === 1) return first
    const all = new Merged()
    for (const input of this.inputs) all.add(input.time, input.clock, input)
    return all
  }

  /** What `reached` will be after a record with this timestamp, unless the upstream nodes change it. */
  coming(passing: number): number {
    return this.comingFrom(passing).time
  }

  private comingFrom(passing: number): Pick<Reached, 'time' | 'isIdle'> {
    const all = new Merged()
    for (const input of this.inputs)
      if (input instanceof NodeTime) {
        const { time, isIdle } = input.comingFrom(passing)
        all.add(time - input.options.delayMs, input.clock, { isIdle, next: input.next })
      } else all.add(input instanceof SourceTime ? input.at(passing) : input.time, input.clock, input)
    return { time: this.behindHeld(Math.max(this.reached, all.time)), isIdle: all.isIdle }
  }

  /** The watermark does not pass the oldest row that is still in the node. */
  private behindHeld(time: number): number {
    if (this.held.size === 0) return time
    const [oldest] = this.held
    return Math.min(time, oldest?.time ?? Infinity)
  }

  /** Holds the watermark until the returned function is called, so that no result of the current row is late. */
  hold(): () => void {
    const row = { time: this.reached }
    this.held.add(row)
    return () => this.held.delete(row)
  }
}

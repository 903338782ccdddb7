import type { States } from '../api/aggregates.ts'
import { NO_HEADERS, Row, timerRow } from '../row.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import { PARTLY_EMITTED } from '../task/step-error.ts'
import type { Store } from '../task/store.ts'
import type { OnTimer, Timers } from '../task/timers.ts'
import { RefusedError } from '../task/topic-limits.ts'
import type { WindowStep } from './fixed-windows.ts'

/** A session window. `end` is the time of its last record. */
export interface Session {
  readonly start: number
  readonly end: number
  readonly states: States
  /**
   * Set if the session was closed ahead of the watermark, because the inputs were idle. Its final result has been
   * emitted, so further records within its bounds count as late.
   */
  readonly isClosed?: true
}

/**
 * With `emit: 'onChange'`, an ended session is kept for this many additional grace periods. It may still be needed,
 * because even a record older than the grace period can extend an open session backwards and merge it with the ended
 * session.
 */
const KEPT_LATE = 3

/**
 * The mark of a timer that was set while `emit` was `onChange`. If a later application version switches to `onClose`,
 * the mark shows that the timer's sessions have not yet emitted a final result.
 */
const NOT_EMITTED = 1

/**
 * Groups each key's records into sessions, in which consecutive records are at most `gapMs` apart. A record can extend
 * a session or merge several sessions. The result's `replaces` field then lists the superseded sessions. A session
 * closes when the step's watermark is more than `gapMs` past the session's end.
 */
export class SessionOperator {
  private readonly context: StepContext
  private readonly step: WindowStep
  private readonly gapMs: number
  /**
   * How long a session is retained after its end. During that time it can still merge with an open session, unless its
   * final result was emitted.
   */
  private readonly keptMs: number
  private readonly sessions: Store<unknown, readonly Session[]>
  private readonly timers: Timers
  /** The timers that delete a session once no record can belong to it any more. */
  private readonly past: Timers
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, step: WindowStep, gapMs: number) {
    this.context = context
    this.step = step
    this.gapMs = gapMs
    this.keptMs = step.emit === 'onClose' ? gapMs : KEPT_LATE * step.lateMs + 2 * gapMs
    this.sessions = context.store(step.store)
    this.timers = context.timers(step.timers, (time, key) => this.close(time, key))
    const onPast: OnTimer = (time, key, mark) => (mark === NOT_EMITTED ? this.close(time, key) : this.forget(time, key))
    this.past = context.timers(step.timers, onPast, 'records')
    this.emit = context.output()
  }

  readonly receive = (row: Row): void => {
    const { key, timestamp } = row
    if (isEmpty(row, this.context)) return
    const { value: all = [], timestamp: time } = this.sessions.entry(key)
    if (all.some(({ isClosed, start, end }) => isClosed && start <= timestamp && end >= timestamp))
      return this.context.late(row)
    const merged = all.filter(
      ({ isClosed, start, end }) => !isClosed && start <= timestamp + this.gapMs && end >= timestamp - this.gapMs,
    )
    const start = Math.min(timestamp, ...merged.map((session) => session.start))
    const end = Math.max(timestamp, ...merged.map((session) => session.end))
    if (end + this.gapMs < this.context.watermark()) return this.context.late(row)
    const session = { start, end, states: this.states(merged, row.value) }
    const next = [...all.filter((other) => !merged.includes(other)), session].sort((a, b) => a.start - b.start)
    // Only a new session needs a timer. A session that grows keeps its timer, which reschedules itself.
    if (merged.length === 0) this.timers.set(end + this.keptMs + 1, key)
    this.sessions.set(key, next, Math.max(time, timestamp))
    try {
      if (this.step.emit === 'onChange') this.emitChange(row, session, merged)
    } catch (error) {
      PARTLY_EMITTED.add(row)
      throw error
    }
  }

  private states(merged: readonly Session[], value: unknown): States {
    const { combined } = this.step
    const [first, ...others] = merged.map(({ states }) => states)
    const before = first === undefined ? undefined : others.reduce((a, b) => combined.merge(a, b), first)
    return combined.add(before, value)
  }

  private emitChange({ key, headers }: Row, { start, end, states }: Session, merged: readonly Session[]): void {
    const replaces = merged
      .filter((session) => session.start !== start || session.end !== end)
      .map((session) => ({ start: session.start, end: session.end }))
    const value = { key, start, end, ...this.step.combined.result(states), replaces }
    this.emit(new Row(key, value, { timestamp: end, headers }))
  }

  private close(time: number, key: unknown): void {
    const isPast = this.context.safeWatermark() >= time
    if (this.step.emit === 'onClose') this.emitFinals(time, key)
    if (isPast) this.forget(time, key)
    else this.past.set(time, key, this.step.emit === 'onClose' ? 0 : NOT_EMITTED)
  }

  private emitFinals(time: number, key: unknown): void {
    const all = this.sessions.get(key) ?? []
    const over = all.filter((session) => !session.isClosed && this.isOver(session, time))
    if (over.length > 0) {
      const next = all.map((session) => (over.includes(session) ? { ...session, isClosed: true as const } : session))
      try {
        this.sessions.set(key, next, latestEnd(all))
      } catch (error) {
        if (!(error instanceof RefusedError)) throw error
        // Marking these sessions as closed would make the key's state too large to store, so delete them instead. If
        // they stayed open, they would never be removed, and the state would remain at its size limit.
        const others = all.filter((session) => !over.includes(session))
        this.sessions.set(key, others, latestEnd(all))
      }
    }
    const open = all.filter((session) => !session.isClosed && !over.includes(session))
    this.setTimer(this.timers, open, key)
    for (const session of over)
      try {
        this.emitFinal(key, session)
      } catch (error) {
        this.context.failed(error, timerRow(key, session.end))
      }
  }

  /** Deletes the sessions that can receive no more records now that the watermark has reached `time`. */
  private forget(time: number, key: unknown): void {
    const all = this.sessions.get(key) ?? []
    const isFinal = this.step.emit === 'onClose'
    // With `onChange`, keep an ended session if an open session follows closely, because a late record could still
    // merge the two. With `onClose`, keep an ended session only until its final result is emitted.
    const kept = all.filter((session, index) => {
      const next = all[index + 1]
      if (!this.isOver(session, time)) return true
      if (isFinal) return !session.isClosed
      return next !== undefined && !this.isOver(next, time) && next.start - session.end <= 2 * this.gapMs
    })
    if (kept.length === 0) this.sessions.delete(key, latestEnd(all))
    else if (kept.length < all.length) this.sessions.set(key, kept, latestEnd(all))
    const waiting = kept.filter((session) => (isFinal ? session.isClosed : !this.isOver(session, time)))
    this.setTimer(isFinal ? this.past : this.timers, waiting, key)
  }

  private isOver({ end }: Session, time: number): boolean {
    return end + this.keptMs < time
  }

  /** Sets a timer for the session that ends first. */
  private setTimer(timers: Timers, sessions: readonly Session[], key: unknown): void {
    if (sessions.length > 0) timers.set(Math.min(...sessions.map(({ end }) => end)) + this.keptMs + 1, key)
  }

  private emitFinal(key: unknown, { start, end, states }: Session): void {
    const value = { key, start, end, ...this.step.combined.result(states) }
    this.emit(new Row(key, value, { timestamp: end, headers: NO_HEADERS }))
  }
}

function latestEnd(sessions: readonly Session[]): number {
  return Math.max(...sessions.map(({ end }) => end))
}

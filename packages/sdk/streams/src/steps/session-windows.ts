import type { States } from '../api/aggregates.ts'
import { NO_HEADERS, Row, timerRow } from '../row.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import { PARTLY_EMITTED } from '../task/step-error.ts'
import { type Branch, TimeTree, type TreeLayout, type TreeStores, treeStores } from '../task/time-tree.ts'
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

/** The earliest end among the open sessions, and among the closed ones. */
type Ends = readonly [open: number, closed: number]

/** Stands for no end, because JSON lacks Infinity. */
const NEVER = Number.MAX_SAFE_INTEGER

export type SessionNode = readonly Session[] | Branch<Ends>
type Sessions = TimeTree<Session, readonly Session[], Ends>

export const SESSION_LAYOUT: TreeLayout<Session, readonly Session[], Ends> = {
  itemsOf: (sessions) => sessions,
  toLeaf: (sessions) => sessions,
  timeOf: ({ start }) => start,
  lastOf: ({ end }) => end,
  summaries: {
    of: ({ end, isClosed }) => (isClosed ? [NEVER, end] : [end, NEVER]),
    merge: (a, b) => [Math.min(a[0], b[0]), Math.min(a[1], b[1])],
  },
}

function earliestEnds(sessions: Sessions): Ends {
  return sessions.summary(-Infinity, Infinity) ?? [NEVER, NEVER]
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
  private readonly stores: TreeStores<SessionNode>
  private readonly timers: Timers
  /** The timers that delete a session once no record can belong to it any more. */
  private readonly past: Timers
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, step: WindowStep, gapMs: number) {
    this.context = context
    this.step = step
    this.gapMs = gapMs
    this.keptMs = step.emit === 'onClose' ? gapMs : KEPT_LATE * step.lateMs + 2 * gapMs
    this.stores = treeStores(context, step.store)
    this.timers = context.timers(step.timers, (time, key) => this.close(time, key))
    const onPast: OnTimer = (time, key, mark) => (mark === NOT_EMITTED ? this.close(time, key) : this.forget(time, key))
    this.past = context.timers(step.timers, onPast, 'records')
    this.emit = context.output()
  }

  readonly receive = (row: Row): void => {
    const { key, timestamp } = row
    if (isEmpty(row, this.context)) return
    const sessions = this.sessionsOf(key)
    const near = sessions.items(timestamp - this.gapMs, timestamp + this.gapMs)
    if (near.some(({ isClosed, start, end }) => isClosed && start <= timestamp && end >= timestamp))
      return this.context.late(row)
    const merged = near.filter(({ isClosed }) => !isClosed)
    const start = Math.min(timestamp, merged[0]?.start ?? Infinity)
    const end = Math.max(timestamp, merged.at(-1)?.end ?? -Infinity)
    if (end + this.gapMs < this.context.watermark()) return this.context.late(row)
    const session = { start, end, states: this.states(merged, row.value) }
    // Only a new session needs a timer. A session that grows keeps its timer, which reschedules itself.
    if (merged.length === 0) this.timers.set(end + this.keptMs + 1, key)
    sessions.timestamp = Math.max(sessions.timestamp, timestamp)
    sessions.put(start, () => session)
    for (const other of merged) if (other.start !== start) sessions.delete(other.start)
    try {
      if (this.step.emit === 'onChange') this.emitChange(row, session, merged)
    } catch (error) {
      PARTLY_EMITTED.add(row)
      throw error
    }
  }

  private sessionsOf(key: unknown): Sessions {
    return new TimeTree(this.stores, SESSION_LAYOUT, key)
  }

  private states(merged: readonly Session[], value: unknown): States {
    const { combined } = this.step
    let before: States | undefined
    for (const { states } of merged) before = before === undefined ? states : combined.merge(before, states)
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
    const sessions = this.sessionsOf(key)
    const over = this.over(sessions, earliestEnds(sessions)[0], time).filter(({ isClosed }) => !isClosed)
    for (const session of over)
      try {
        sessions.put(session.start, () => ({ ...session, isClosed: true }))
      } catch (error) {
        if (!(error instanceof RefusedError)) throw error
        // Marking the session as closed would make the key's state too large to store, so delete it instead. If it
        // stayed open, it would never be removed, and the state would remain at its size limit.
        sessions.delete(session.start)
      }
    this.setTimer(this.timers, earliestEnds(sessions)[0], key)
    for (const session of over)
      try {
        this.emitFinal(key, session)
      } catch (error) {
        this.context.failed(error, timerRow(key, session.end))
      }
  }

  /** Deletes the sessions that can receive no more records now that the watermark has reached `time`. */
  private forget(time: number, key: unknown): void {
    const sessions = this.sessionsOf(key)
    if (this.step.emit === 'onClose') {
      // An ended session is kept until its final result is emitted.
      for (const { isClosed, start } of this.over(sessions, earliestEnds(sessions)[1], time))
        if (isClosed) sessions.delete(start)
      return this.setTimer(this.past, earliestEnds(sessions)[1], key)
    }
    const firstEnd = time - this.keptMs
    const early = sessions.items(-Infinity, firstEnd + 2 * this.gapMs)
    for (const [index, session] of early.entries()) {
      const next = early[index + 1]
      // Keep an ended session if an open session follows closely, because a late record could still merge the two.
      const mayMerge = next !== undefined && !this.isOver(next, time) && next.start - session.end <= 2 * this.gapMs
      if (this.isOver(session, time) && !mayMerge) sessions.delete(session.start)
    }
    this.setTimer(this.timers, sessions.items(firstEnd, Infinity, 1)[0]?.end ?? NEVER, key)
  }

  /** Returns the sessions that end at `from` or later, and are over at a time. */
  private over(sessions: Sessions, from: number, time: number): Session[] {
    return sessions.items(from, time - this.keptMs).filter((session) => this.isOver(session, time))
  }

  private isOver({ end }: Session, time: number): boolean {
    return end + this.keptMs < time
  }

  private setTimer(timers: Timers, end: number, key: unknown): void {
    if (end < NEVER) timers.set(end + this.keptMs + 1, key)
  }

  private emitFinal(key: unknown, { start, end, states }: Session): void {
    const value = { key, start, end, ...this.step.combined.result(states) }
    this.emit(new Row(key, value, { timestamp: end, headers: NO_HEADERS }))
  }
}

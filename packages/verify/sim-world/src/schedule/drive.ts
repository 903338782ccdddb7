import { withGuard } from './guard.ts'
import type { Guard } from './guard.ts'
import type { SimSchedule } from './schedule.ts'

/** The number of simulated events between yields to the real event loop. */
const EVENTS_PER_YIELD = 20_000

/** The conditions for stopping `drive`. It returns as soon as any of them is met. */
export interface DriveOptions {
  /** The virtual time at which to stop. */
  readonly untilUs?: number
  /** Called before every event. If it returns true, `drive` stops. */
  readonly until?: () => boolean
  /** Called after each event and its microtasks have run. If it throws, `drive` stops. */
  readonly afterEvent?: () => void
  /** The maximum number of events to run. */
  readonly maxEvents?: number
}

/** Why `drive` stopped; `idle` means that no event was left. */
export type DriveEnd = 'until' | 'time' | 'events' | 'idle'

/**
 * Runs a schedule's events, each followed by its microtasks. Rejects with `Violation`, or with `UncaughtError` if an
 * event throws anything else. The schedule can still be driven afterwards.
 *
 * Using real time, randomness or I/O in simulated code makes `drive` reject, even if that code catches the error.
 */
export function drive(schedule: SimSchedule, options: DriveOptions = {}): Promise<DriveEnd> {
  return withGuard(async (guard) => {
    if (guard.driving) throw new Error('another simulation runs in this process')
    guard.driving = true
    guard.caught = null
    try {
      return await run(schedule, guard, options)
    } finally {
      guard.driving = false
    }
  })
}

async function run(schedule: SimSchedule, guard: Guard, options: DriveOptions): Promise<DriveEnd> {
  const { untilUs = Number.POSITIVE_INFINITY, until, afterEvent, maxEvents = Number.POSITIVE_INFINITY } = options
  const lastEvent = schedule.events + maxEvents
  let nextYield = schedule.events + EVENTS_PER_YIELD
  // Code that ran before `drive` may have left microtasks.
  await drainMicrotasks(guard)
  for (;;) {
    if (until?.() === true) return 'until'
    if (schedule.events >= lastEvent) return 'events'
    const before = guard.promises
    guard.armed = true
    let ran: boolean
    try {
      ran = schedule.step(untilUs)
    } finally {
      guard.armed = false
    }
    if (guard.promises !== before) await drainMicrotasks(guard)
    if (guard.caught !== null) throw guard.caught
    if (!ran) break
    afterEvent?.()
    if (schedule.events >= nextYield) {
      nextYield = schedule.events + EVENTS_PER_YIELD
      await guard.yieldToEventLoop()
    }
  }
  schedule.pass(untilUs)
  return schedule.idle ? 'idle' : 'time'
}

/** Runs all pending microtasks. Any use of real time, randomness or I/O in them throws. */
async function drainMicrotasks(guard: Guard): Promise<void> {
  guard.armed = true
  await guard.microtasks()
  guard.armed = false
}

import { TimeSlicer } from '@millrace/base'
import { type Admin, BatchError, type CallOptions, type Client, ConnectionError, TimeoutError } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import type { Gap } from '../snapshot.ts'

/** The context shared by all parts of a refresh. */
export interface RefreshContext {
  readonly client: Client
  readonly admin: Admin
  readonly world: ClientClock
  readonly slices: TimeSlicer
  readonly gaps: Gaps
  /** The timeout and abort signal for each call to the cluster. */
  readonly limits: CallOptions
  /** Brokers that did not respond during this refresh. */
  readonly silent: Set<number>
}

/**
 * Queries one broker, and records a timeout in `gaps`. After a timeout the broker is skipped for the rest of the
 * refresh, since further requests would time out too.
 */
export async function queryBroker(
  { gaps, silent }: RefreshContext,
  { id, what }: { readonly id: number; readonly what: string },
  request: () => Promise<void>,
): Promise<void> {
  if (silent.has(id)) return
  await gaps.captureForBroker(id, what, async () => {
    try {
      await request()
    } catch (error) {
      if (isUnresponsive(error) || isUnresponsive((error as Error).cause)) silent.add(id)
      throw error
    }
  })
}

function isUnresponsive(error: unknown): boolean {
  return error instanceof TimeoutError || error instanceof ConnectionError
}

/** Tracks the data that could not be read at the last attempt, and why. */
export class Gaps {
  private readonly reasons = new Map<string, string>()
  /** The broker that each broker-specific gap belongs to. */
  private readonly brokers = new Map<string, number>()

  /**
   * Runs a part of a refresh. If it fails, records the reason as a gap and returns null, so that the other parts
   * continue.
   */
  async capture<T>(what: string, read: () => Promise<T>): Promise<T | null> {
    try {
      const found = await read()
      this.reasons.delete(what)
      return found
    } catch (error) {
      this.set(what, sentence((error as Error).message))
      return null
    }
  }

  /** Like `capture`, for data from a single broker. The gap is not reported if that broker is down. */
  captureForBroker<T>(id: number, what: string, read: () => Promise<T>): Promise<T | null> {
    const whose = `${what} of broker ${id}`
    this.brokers.set(whose, id)
    return this.capture(whose, read)
  }

  /** Records a gap, or clears it if `why` is null. */
  set(what: string, why: string | null): void {
    if (why === null) this.reasons.delete(what)
    else this.reasons.set(what, why)
  }

  list(running: readonly number[]): readonly Gap[] {
    const isOpen = ({ what }: Gap): boolean => running.includes(this.brokers.get(what) ?? running[0] ?? -1)
    return Array.from(this.reasons, ([what, why]) => ({ what, why })).filter(isOpen)
  }
}

/** The results of a batch call, with null for rejected items. `refused` receives the first error. */
export async function partialResults<T>(
  call: Promise<readonly T[]>,
  refused: (error: Error) => void,
): Promise<readonly (T | null)[]> {
  try {
    return await call
  } catch (error) {
    if (!(error instanceof BatchError)) throw error
    const outcomes = error.outcomes as readonly (T | Error)[]
    const first = outcomes.find((outcome) => outcome instanceof Error)
    if (first !== undefined) refused(first)
    return outcomes.map((outcome) => (outcome instanceof Error ? null : outcome))
  }
}

/** Formats a message as a sentence. No period is added after a command, so that the command can be copied. */
export function sentence(message: string): string {
  const end = message.includes('millrace acl add ') ? '' : '.'
  return `${message.charAt(0).toUpperCase()}${message.slice(1).replace(/\.$/, '')}${end}`
}

const MAX_MS = 600_000

/** Work that is too expensive for every refresh. The longer it takes, the less often it runs. */
export class PeriodicTask {
  private readonly everyMs: number
  private dueMs = Number.NEGATIVE_INFINITY

  constructor(everyMs: number) {
    this.everyMs = everyMs
  }

  async runIfDue(world: ClientClock, run: () => Promise<void>): Promise<void> {
    const begunMs = world.now()
    if (begunMs < this.dueMs) return
    await run()
    const endedMs = world.now()
    this.dueMs = begunMs + Math.max(this.everyMs, Math.min(20 * (endedMs - begunMs), MAX_MS))
  }

  /** Makes the task run at the next refresh. */
  markDue(): void {
    this.dueMs = Number.NEGATIVE_INFINITY
  }
}

/** How long one part of a refresh may block the event loop. */
const SLICE_MS = 8

/** Divides long work, so that the event loop can do other things in between. */
export function timeSlicer(world: ClientClock): TimeSlicer {
  return new TimeSlicer(world, SLICE_MS, () => new Promise((resolve) => void world.after(0, resolve).unref()))
}

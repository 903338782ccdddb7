import type { ClientTimer, ClientWorld } from '../../world.ts'

const LOOK_MS = 500
/**
 * A group keeps a silent member for at least 6 s, and the last heartbeat is at most 2 s old then. So a process that stood still for a shorter time
 * still has its partitions.
 */
const LONG_MS = 3_000

interface Doubt {
  readonly sinceMs: number
  readonly over: Promise<void>
  readonly end: () => void
}

/**
 * Notices that this process stood still for long, for example in a suspended machine. The group may have given its partitions to others meanwhile,
 * so it hands out no records until the coordinator has answered again.
 */
export class Standstill {
  private readonly world: Pick<ClientWorld, 'wallMs' | 'every'>
  private seenMs: number
  private current: Doubt | null = null
  private readonly looking: ClientTimer
  private readonly onClosedInDoubt: () => void
  private isClosed = false

  /** Uses the wall clock, because others stop while the machine is suspended. `onClosedInDoubt` is called if the signal is aborted while there is doubt, before `doubt` resolves. */
  constructor(signal: AbortSignal, world: Pick<ClientWorld, 'wallMs' | 'every'>, onClosedInDoubt: () => void) {
    this.world = world
    this.onClosedInDoubt = onClosedInDoubt
    this.seenMs = world.wallMs()
    this.looking = world.every(LOOK_MS, () => this.look()).unref()
    if (signal.aborted) this.close()
    else signal.addEventListener('abort', () => this.close(), { once: true })
  }

  /** Null when records may be handed out, otherwise a promise of the time when they may. */
  get doubt(): Promise<void> | null {
    // Reads the clock for each record: a busy machine often stops a process in the midst of a turn of its event loop.
    this.look()
    return this.current?.over ?? null
  }

  /** Returns the present time, for `confirmed`. */
  look(): number {
    const nowMs = this.world.wallMs()
    if (nowMs - this.seenMs > LONG_MS && !this.isClosed) {
      const { promise, resolve } = Promise.withResolvers<void>()
      // An answer to a request from before this standstill tells nothing, also if there was doubt already.
      this.current = { over: promise, end: resolve, ...this.current, sinceMs: nowMs }
    }
    this.seenMs = nowMs
    return nowMs
  }

  /** The coordinator knows this member, as it answered to a request of this time. */
  confirmed(sentMs: number): void {
    if (this.current !== null && sentMs >= this.current.sinceMs) this.end()
  }

  private close(): void {
    this.isClosed = true
    this.looking.cancel()
    if (this.current !== null) this.onClosedInDoubt()
    this.end()
  }

  private end(): void {
    this.current?.end()
    this.current = null
  }
}

import { addAbortListener } from 'node:events'
import { errorMessage } from '@millrace/base'
import { isAccessError } from '@millrace/client'
import { pause } from '../pause.ts'
import type { Wait } from '../verifier.ts'
import type { VerifyProgress } from './report.ts'

export interface SessionDeps {
  readonly signal: AbortSignal
  /** How long a wait may go without progress. */
  readonly timeoutMs: number
  /** Returns `paused` or `stopped`, or null if the connector should be running. */
  readonly rest: () => string | null
  /** Whether the connector's configuration has changed since the verification began. */
  readonly isReconfigured: () => boolean
}

const POLL_INTERVAL_MS = 100
/** If a connector keeps making progress but never catches up, the wait for it ends after this many timeout periods. */
const MAX_TIMEOUTS = 30

/**
 * The state that all parts of one verification share: progress counters, the abort signal, and the logic for waiting.
 */
export class Session {
  readonly signal: AbortSignal
  readonly timeoutMs: number
  readonly counts = { records: 0, rows: 0 }
  /** Why a wait has failed, or null if none has. */
  stall: string | null = null
  private readonly rest: SessionDeps['rest']
  private readonly isReconfigured: () => boolean
  private text = 'connecting'
  /** Waits that have timed out. They are not repeated. */
  private readonly givenUp = new Set<string>()

  constructor({ signal, timeoutMs, rest, isReconfigured }: SessionDeps) {
    this.signal = signal
    this.timeoutMs = timeoutMs
    this.rest = rest
    this.isReconfigured = isReconfigured
  }

  get progress(): VerifyProgress {
    return { step: this.text, ...this.counts }
  }

  step(text: string): void {
    this.signal.throwIfAborted()
    if (this.isReconfigured()) throw new Error('The settings of the connector have changed meanwhile. Run it again.')
    this.text = text
  }

  /** Waits for the connector to catch up. Resolves with null on success, or with the reason why it did not. */
  awaitConnector(wait: Wait): Promise<string | null> {
    return this.await(wait, this.rest)
  }

  /** Waits for the task to finish a repair, for as long as it makes progress. */
  awaitRepair(wait: Wait): Promise<string | null> {
    return this.poll(wait, this.rest, Infinity)
  }

  async await(wait: Wait, rest: SessionDeps['rest'] = () => null): Promise<string | null> {
    const reason = await this.poll(wait, rest)
    this.stall ??= reason
    return reason
  }

  /** Opens a verifier, and closes it as soon as the session is aborted. That aborts its pending database calls. */
  async open<Verifier extends { close(): Promise<void> }>(
    stack: AsyncDisposableStack,
    opening: Promise<Verifier> | undefined,
  ): Promise<Verifier> {
    if (opening === undefined) throw new Error('This connector cannot be verified.')
    const verifier = await opening
    const close = (): Promise<void> => verifier.close().catch(() => undefined)
    stack.use(addAbortListener(this.signal, () => void close()))
    stack.defer(close)
    this.signal.throwIfAborted()
    return verifier
  }

  private async poll(wait: Wait, rest: SessionDeps['rest'], timeouts = MAX_TIMEOUTS): Promise<string | null> {
    const endMs = performance.now() + timeouts * this.timeoutMs
    let last = { awaited: '', sinceMs: 0 }
    for (let awaited = await wait(); awaited !== null; awaited = await wait()) {
      this.step(`waiting: ${awaited}`)
      const [nowMs, state] = [performance.now(), rest()]
      if (state !== null) return `the connector is ${state}`
      if (awaited !== last.awaited) last = { awaited, sinceMs: nowMs }
      if (nowMs > last.sinceMs + this.timeoutMs) this.givenUp.add(awaited)
      if (this.givenUp.has(awaited)) return `nothing has moved for ${this.timeoutMs / 1000} s: ${awaited}`
      if (nowMs > endMs) return `the wait took more than ${(MAX_TIMEOUTS * this.timeoutMs) / 1000} s: ${awaited}`
      await pause(POLL_INTERVAL_MS, { signal: this.signal })
    }
    return null
  }

  /**
   * Returns the message for an error that affects only one table. Throws instead on an authorization error, or if the
   * verification was canceled.
   */
  describeError(error: unknown): string {
    this.signal.throwIfAborted()
    if (isAccessError(error)) throw error
    return errorMessage(error)
  }
}

import { errorMessage } from '@millrace/base'
import { type Client, isAccessError } from '@millrace/client'
import { pause } from '../pause.ts'
import type { Wait } from '../verifier.ts'
import type { VerifyProgress } from './report.ts'

export interface SessionDeps {
  readonly clients: { readonly admin: Client; readonly consumer: Client }
  readonly signal: AbortSignal
  /** How long a wait may go without progress. */
  readonly timeoutMs: number
  /** `paused` or `stopped`; null if the connector should run. */
  readonly rest: () => string | null
  /** Whether the connector has other settings than those with which the verification began. */
  readonly isReconfigured: () => boolean
}

const POLL_INTERVAL_MS = 100
/** How many timeouts a connector gets that makes progress but never catches up. */
const MAX_TIMEOUTS = 30

/** What all parts of one verification share: its progress, its cancellation, and how it waits. */
export class Session {
  readonly clients: SessionDeps['clients']
  readonly signal: AbortSignal
  readonly timeoutMs: number
  readonly counts = { records: 0, rows: 0 }
  private readonly rest: SessionDeps['rest']
  private readonly isReconfigured: () => boolean
  private text = 'connecting'
  /** Waits that have timed out. They are not repeated. */
  private readonly givenUp = new Set<string>()

  constructor({ clients, signal, timeoutMs, rest, isReconfigured }: SessionDeps) {
    this.clients = clients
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

  /** Resolves with null when the connector has got there, else with the reason why it has not. */
  awaitConnector(wait: Wait): Promise<string | null> {
    return this.await(wait, this.rest)
  }

  async await(wait: Wait, rest: SessionDeps['rest'] = () => null): Promise<string | null> {
    const endMs = performance.now() + MAX_TIMEOUTS * this.timeoutMs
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

  /** The message of an error that concerns one table. Throws if the verification has ended, and for a denial. */
  describeError(error: unknown): string {
    this.signal.throwIfAborted()
    if (isAccessError(error)) throw error
    return errorMessage(error)
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import type { Library } from './libraries.ts'

/**
 * The number of polls after which a wait is reported as a hang. Counting polls instead of elapsed time gives a busy
 * machine more time.
 */
const MAX_POLLS = 12_000
const POLL_INTERVAL_MS = 10
/** The words that both libraries must have in the messages that they word differently. Others are compared whole. */
const REWORDED =
  /^Consumer group was not initialized|^Invalid topics array|idempotent producer|transactional id|once ended/

/** What a program has observed. Order matters within a channel, and not between channels. */
export class Transcript {
  readonly channels: Record<string, string[]> = {}
  private readonly library: Library

  constructor(library: Library) {
    this.library = library
  }

  add(channel: string, label: string, value?: unknown): void {
    ;(this.channels[channel] ??= []).push(value === undefined ? label : `${label} ${format(value)}`)
  }

  /** Adds the result or the error of a call. */
  async call(channel: string, label: string, call: () => unknown): Promise<void> {
    let failure = 'throws'
    try {
      const result = call()
      failure = 'rejects'
      this.add(channel, label, await result)
    } catch (error) {
      this.add(channel, `${label} ${failure}`, this.describeError(error))
    }
  }

  /**
   * Returns the properties by which applications distinguish errors. The message of a broker error is omitted, because
   * this package deliberately words it differently from KafkaJS.
   */
  describeError(error: unknown): object {
    const { name, message, retriable, type, code, retryCount, errors } = error as Record<string, unknown>
    const classes = Object.entries<unknown>(this.library)
      .filter(([key, value]) => key.startsWith('KafkaJS') && error instanceof (value as ErrorConstructor))
      .map(([key]) => key)
    return {
      name,
      classes: classes.toSorted(),
      retriable,
      ...(type === undefined ? { message: REWORDED.exec(String(message))?.[0] ?? message } : { type, code }),
      ...(retryCount === undefined ? {} : { retryCount }),
      ...(Array.isArray(errors) ? { errors: errors.map((inner) => this.describeError(inner)) } : {}),
    }
  }

  async waitUntil(goal: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
    for (let polls = 0; !(await isReached()); polls++) {
      if (polls === MAX_POLLS) throw new Error(`Timed out waiting until ${goal}, after ${inspect(this.channels)}`)
      await sleep(POLL_INTERVAL_MS)
    }
  }
}

/** Formats a value on one line with sorted keys, keeping strings, numbers and Buffers distinguishable. */
export function format(value: unknown): string {
  return inspect(value, { sorted: true, depth: null, breakLength: Infinity, compact: true })
}

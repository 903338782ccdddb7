import type { LogFields, Logger } from '@millrace/base'
import { findAuthorizationError } from '@millrace/client'
import type { World } from './world.ts'

/** How often a warning of one kind is repeated. */
const REPEAT_MS = 30_000
/** The maximum number of distinct warnings that are emitted within `REPEAT_MS`. */
const MAX_KINDS = 100

const ignore = (): void => undefined

/**
 * A worker's default logger, which emits warnings and errors through `process.emitWarning`. Repeats of a warning are
 * suppressed for a while, and reported as a count.
 */
export class WarningLog implements Logger {
  readonly debug = ignore
  readonly info = ignore
  private readonly world: World
  private readonly application: string
  /** The recently emitted warnings, keyed by kind, oldest first. */
  private readonly emitted = new Map<string, { readonly atMs: number; repeats: number }>()

  constructor(world: World, application: string) {
    this.world = world
    this.application = application
  }

  warn({ task, error }: LogFields, event: string): void {
    const denial = findAuthorizationError(error)
    const cause = denial ?? (error instanceof Error ? error : null)
    // Recognize a repeated warning by the error's name, because its message differs for each record or partition. For
    // authorization errors, use the message instead, so that each missing ACL is reported.
    const repeats = this.admit(`${event} ${denial?.message ?? cause?.name}`)
    if (repeats === null) return
    const subject = typeof task === 'string' ? `${this.application}, task ${task}` : this.application
    const count = repeats === 0 ? '' : ` (${repeats} more since the last such warning)`
    const { fix } = (cause ?? {}) as { readonly fix?: unknown }
    process.emitWarning(`${subject}: ${event}${count}${cause === null ? '' : `: ${cause.message}`}`, {
      type: 'MillraceWarning',
      code: denial === null ? 'MILLRACE_STREAMS' : 'MILLRACE_NOT_AUTHORIZED',
      ...(typeof fix === 'string' && denial === null && cause?.name !== 'StepError' ? { detail: fix } : {}),
    })
  }

  error(fields: LogFields, event: string): void {
    this.warn(fields, event)
  }

  child(): Logger {
    return this
  }

  /**
   * Rate-limits warnings of one kind. Returns null if this warning should be suppressed. If it should be emitted,
   * returns the number of warnings suppressed since the last emitted one.
   */
  private admit(kind: string): number | null {
    const now = this.world.now()
    const last = this.emitted.get(kind)
    if (last !== undefined && now - last.atMs < REPEAT_MS) {
      last.repeats++
      return null
    }
    this.emitted.delete(kind)
    const [oldest] = this.emitted
    if (oldest !== undefined && this.emitted.size >= MAX_KINDS) {
      if (now - oldest[1].atMs < REPEAT_MS) return null
      this.emitted.delete(oldest[0])
    }
    this.emitted.set(kind, { atMs: now, repeats: 0 })
    return last?.repeats ?? 0
  }
}

/**
 * Wraps a logger so that it logs `error.message` as `reason`. A JSON logger would otherwise omit it, because `message`
 * is not enumerable.
 */
export function withReasons(log: Logger): Logger {
  const explain = (fields: LogFields): LogFields =>
    fields['error'] instanceof Error
      ? { ...fields, reason: (findAuthorizationError(fields['error']) ?? fields['error']).message }
      : fields
  return {
    debug: (fields, event) => log.debug(explain(fields), event),
    info: (fields, event) => log.info(explain(fields), event),
    warn: (fields, event) => log.warn(explain(fields), event),
    error: (fields, event) => log.error(explain(fields), event),
    child: (fields) => withReasons(log.child(fields)),
  }
}

const PROGRESS_INTERVAL_MS = 10_000

/**
 * Returns a progress callback for a state restore, to be called with the amount that is left to read. The callback logs
 * when the restore completes, and periodically during a long restore.
 */
export function restoreLogger(
  { world, log }: { readonly world: World; readonly log: Logger },
  task: string,
  unit: 'records' | 'bytes',
): (left: number) => void {
  const startedAt = world.now()
  let loggedAt = startedAt
  let total = 0
  return (left) => {
    total = Math.max(total, left)
    const now = world.now()
    const seconds = Math.round((now - startedAt) / 1000)
    if (left === 0 && total > 0) {
      log.info({ task, [unit]: total, seconds }, 'state restored')
      total = 0
    } else if (now - loggedAt >= PROGRESS_INTERVAL_MS) {
      loggedAt = now
      const secondsLeft = left === total ? null : Math.round((seconds / (total - left)) * left)
      log.info({ task, [unit]: total, left, seconds, secondsLeft }, 'state is being restored')
    }
  }
}

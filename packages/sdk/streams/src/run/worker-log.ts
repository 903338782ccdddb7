import type { LogFields, Logger } from '@millrace/base'
import { findAuthorizationError } from '@millrace/client'
import type { World } from './world.ts'

/** How often a warning of one kind is repeated. */
const REPEAT_MS = 30_000
/** The maximum number of distinct warnings that are emitted within `REPEAT_MS`. */
const MAX_KINDS = 100

const ignore = (): void => undefined

/** The default logger of a worker. It emits warnings and errors as process warnings, and only counts repeats. */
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
    // Group warnings by error name, because messages differ for each record or partition. Only denials are grouped by
    // message.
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
   * Returns how many warnings of this kind were suppressed since the last one, or null if this one is suppressed too.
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
 * Logs the completion of a restore, and its progress if it takes long. Returns the function that reports how much is
 * left to read.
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

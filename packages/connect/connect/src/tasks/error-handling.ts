import { errorMessage, isRetriable, type Logger } from '@millrace/base'
import { isAccessError } from '@millrace/client'
import type { ConfigOf } from '../config.ts'
import type { FailureMode } from '../connector.ts'
import { isTransient } from '../denials.ts'
import { pause } from '../pause.ts'
import type { SourcePosition } from '../record.ts'
import type { COMMON_KEYS } from '../settings/common-keys.ts'
import { isConversionFault } from './record-faults.ts'
import { backoffAfter } from './retry.ts'

/** The stage at which a record failed, using Kafka Connect's stage names. */
export type Stage =
  | 'TRANSFORMATION'
  | 'KEY_CONVERTER'
  | 'VALUE_CONVERTER'
  | 'HEADER_CONVERTER'
  | 'TASK_PUT'
  | 'KAFKA_PRODUCE'

/** An error while a record was converted or transformed. */
export class StageError extends Error {
  override readonly name = 'StageError'
  readonly stage: Stage
  /** The class that failed, for the headers of dead letters. */
  readonly of: string

  constructor(stage: Stage, of: string, cause: unknown) {
    super(`${STAGES[stage]} (${of}): ${errorMessage(cause)}`, { cause })
    this.stage = stage
    this.of = of
  }

  get retriable(): boolean {
    return isRetriable(this.cause)
  }
}

/**
 * Thrown if the task stops while a step is being retried. The record is neither processed nor skipped, so the next task
 * gets it again.
 */
class InterruptedError extends Error {
  override readonly name = 'InterruptedError'
}

const STAGES: Readonly<Record<Stage, string>> = {
  TRANSFORMATION: 'a transformation failed',
  KEY_CONVERTER: 'the key cannot be converted',
  VALUE_CONVERTER: 'the value cannot be converted',
  HEADER_CONVERTER: 'a header cannot be converted',
  TASK_PUT: 'the connector cannot store the record',
  KAFKA_PRODUCE: 'the record cannot be written to its topic',
}

export interface ErrorCounts {
  /** The number of records that failed at least once. */
  failed: number
  /** The number of records skipped because of `errors.tolerance` or a connector setting. */
  skipped: number
}

export interface ErrorDeps {
  readonly log: Logger
  readonly signal: AbortSignal
  readonly counts: ErrorCounts
}

export interface FailedRecord {
  /** Identifies the record in the log. */
  readonly where: object
  /** The record's content, which is logged only with `errors.log.include.messages`. */
  readonly record?: unknown
  readonly mode?: FailureMode | null | undefined
}

/**
 * Decides what happens to a record that fails at any stage of a source or sink, and counts the failure. No other code
 * may drop a failed record.
 */
export class ErrorHandling {
  private readonly settings: ConfigOf<typeof COMMON_KEYS>
  private readonly deps: ErrorDeps

  constructor(settings: ConfigOf<typeof COMMON_KEYS>, deps: ErrorDeps) {
    this.settings = settings
    this.deps = deps
  }

  get toleratesAll(): boolean {
    return this.settings['errors.tolerance'] === 'all'
  }

  /** Retries a failed step, within `errors.retry.timeout`. Rejects with the last error. */
  async retry<T>(step: () => Promise<T> | T, first: unknown): Promise<T> {
    const { 'errors.retry.timeout': timeoutMs, 'errors.retry.delay.max.ms': delayMaxMs } = this.settings
    const deadline = timeoutMs < 0 ? Number.POSITIVE_INFINITY : Date.now() + timeoutMs
    let error = first
    for (let failures = 0; isTransient(error); failures++) {
      if (this.deps.signal.aborted)
        throw new InterruptedError(`the task stopped after an error: ${(error as Error).message}`, { cause: error })
      const backoffMs = backoffAfter(failures, delayMaxMs)
      if (Date.now() + backoffMs > deadline) break
      await pause(backoffMs, { signal: this.deps.signal })
      try {
        return await step()
      } catch (next) {
        error = next
      }
    }
    throw error
  }

  /**
   * Handles a failed record: returns normally if it may be skipped, and otherwise throws. Whatever the settings
   * say, a record is skipped only for a fault of its own.
   */
  skipOrThrow(error: unknown, { where, record, mode = null }: FailedRecord): void {
    if (!isRecordFault(error)) throw error
    const { counts, log } = this.deps
    const { 'errors.log.enable': isLogged, 'errors.log.include.messages': includesRecord } = this.settings
    counts.failed++
    if (isLogged) log.error({ ...where, ...(includesRecord && { record }), error }, 'record failed')
    if (mode === null ? !this.toleratesAll : mode === 'fail') throw error
    counts.skipped++
    if (mode === 'warn') log.warn({ ...where, error }, 'record skipped')
    else if (mode === null && !isLogged && counts.skipped === 1)
      log.warn({ ...where }, 'skipping records that fail: set errors.log.enable=true to log each with its error')
  }

  /** See `SourceContext.reject`. */
  rejectInput({ sourcePartition, sourceOffset }: SourcePosition, error: unknown, mode?: FailureMode | null): void {
    this.skipOrThrow(error, { where: { sourcePartition, sourceOffset }, mode })
  }
}

/** A connector that rejects a record vouches that the record is at fault, unless the error itself says otherwise. */
function isRecordFault(error: unknown): boolean {
  if (error instanceof InterruptedError || isAccessError(error)) return false
  return error instanceof StageError ? isConversionFault(error.cause) : !isRetriable(error)
}

/** Runs a step, and labels its errors with the stage and class that failed. */
export function runStage<T>(stage: Stage, of: string, step: () => T): T {
  try {
    const result = step()
    if (!(result instanceof Promise)) return result
    const named = result.catch((error: unknown) => {
      throw new StageError(stage, of, error)
    })
    // Prevent an unhandled rejection, which would crash the process. Nobody awaits this promise if a later step for the
    // same record throws synchronously.
    named.catch(() => undefined)
    return named as T
  } catch (error) {
    throw new StageError(stage, of, error)
  }
}

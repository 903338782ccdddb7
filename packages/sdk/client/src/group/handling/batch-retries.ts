import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { Task } from '../../consumer/scheduler.ts'
import { decide, type Decision, declaredScope, type FailurePolicy } from '../../failure-scope.ts'
import { withDefaults } from '../../options.ts'
import { backoff } from '../../retry.ts'
import type { ClientWorld } from '../../world.ts'
import { failurePolicy, RETRY_DEFAULTS, type RetryDelay, type RetryOptions, WAIT_BACKOFF } from './options.ts'

/** How often the record at `offset` has used up an attempt, and how often it has waited instead. */
type Failures = Readonly<Record<'offset' | 'attempts' | 'waits', number>>

interface FailedBatch {
  readonly earlier: Failures
  /** The first record that the handler has not marked, if there is one. */
  readonly failed: { readonly offset: number } | undefined
  readonly error: unknown
}

type BatchRetry = Pick<Decision, 'health'> & { readonly attempt: number; readonly delayMs: number }

const NONE: Failures = { offset: -1, attempts: 0, waits: 0 }

/** Counts the attempts of `runBatches` at the first unhandled record of each partition, and times the next one. */
export class BatchRetries {
  private readonly world: ClientWorld
  private readonly retry: RetryOptions | RetryDelay
  private readonly policy: FailurePolicy
  private readonly last = new WeakMap<OwnedPartition, Failures>()

  constructor(world: ClientWorld, retry: RetryOptions | RetryDelay) {
    this.world = world
    this.retry = retry
    this.policy = failurePolicy({ retry: typeof retry === 'function' ? { attempts: Number.POSITIVE_INFINITY } : retry })
  }

  /** Returns the earlier failures of a task's first record. */
  begin({ cursor: { owner }, entry }: Task): Failures {
    const earlier = this.last.get(owner) ?? NONE
    this.last.delete(owner)
    if (earlier.offset !== entry.records[0]?.offset) return NONE
    entry.failures = earlier.attempts
    return earlier
  }

  /** Counts a failure. Throws its error if the batch is not retried. */
  failed(owner: OwnedPartition, { earlier, failed, error }: FailedBatch): BatchRetry {
    const { attempts, waits } = earlier.offset === failed?.offset ? earlier : NONE
    const attempt = attempts + 1
    const { action, health } = decide(error, attempt, this.policy)
    const isWait = action === 'wait'
    const delayMs = isWait ? backoff({ world: this.world, ...WAIT_BACKOFF }, waits) : this.delay(error, attempt, action)
    if (delayMs === null || !Number.isFinite(delayMs)) throw error
    const counts = isWait ? { attempts, waits: waits + 1 } : { attempts: attempt, waits }
    if (failed !== undefined) this.last.set(owner, { offset: failed.offset, ...counts })
    return { attempt, delayMs, health }
  }

  /** An application's own `RetryDelay` decides about every error on which it has not set a wider scope. */
  private delay(error: unknown, attempt: number, action: Decision['action']): number | null {
    const { world, retry } = this
    if (typeof retry === 'function') return declaredScope(error) === 'process' ? null : retry(error, attempt)
    const { delayMs: backoffMs, maxDelayMs: backoffMaxMs } = withDefaults(RETRY_DEFAULTS, retry)
    return action === 'stop' ? null : backoff({ world, backoffMs, backoffMaxMs }, attempt - 1)
  }
}

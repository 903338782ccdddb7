import { ErrorCode, errorName, type Timer } from '@millrace/base'
import type { DeliveryMachine } from '@millrace/share'
import { Backoff } from '../backoff.ts'
import { logFields, type Leadership } from './deps.ts'

const FAILED = 'the state of a share partition could not be written: retrying, and delivering no records until then'

/**
 * The errors after which a state write is not retried. Each maps to the error that members receive if their
 * acknowledgements were in that write.
 */
const FINAL_ERRORS: ReadonlyMap<ErrorCode, ErrorCode> = new Map([
  [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.NOT_LEADER_OR_FOLLOWER],
  [ErrorCode.FENCED_STATE_EPOCH, ErrorCode.INVALID_RECORD_STATE],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_RECORD_STATE],
])

interface Waiter {
  readonly untilUs: number
  readonly done: (error: ErrorCode) => void
}

export interface WriterOwner {
  readonly machine: DeliveryMachine
  /** Called after each write, whether it succeeded or failed. */
  changed(): void
  /** Called when another leader has taken over the state, or the state was reset or deleted. */
  fenced(error: ErrorCode): void
}

/**
 * Persists the state machine's state, one snapshot at a time. Changes made during a write go into the next snapshot.
 *
 * Changes are never rolled back, because a failed write may still have been committed. The write is retried with the
 * current state until it succeeds or is fenced.
 */
export class StateWriter {
  /** When the last successful write began. Its success proves that no newer leader had read the state by then. */
  confirmedUs = -Infinity
  isFailing = false
  private readonly leadership: Leadership
  private readonly owner: WriterOwner
  private readonly stateEpoch: number
  private readonly backoff: Backoff
  /** The callers that are waiting for the next write. */
  private waiters: Waiter[] = []
  private storedRevision = -1
  /** Whether a write is scheduled, in flight, or waiting to be retried. */
  private isBusy = false
  private retry: Timer | null = null
  private ended: ErrorCode = ErrorCode.NONE

  constructor(leadership: Leadership, stateEpoch: number, owner: WriterOwner) {
    this.leadership = leadership
    this.stateEpoch = stateEpoch
    this.owner = owner
    this.backoff = new Backoff(leadership.deps.world.random)
  }

  get isIdle(): boolean {
    return !this.isBusy
  }

  /** Starts a write at the end of the turn, if one is needed. */
  update(): void {
    const isNeeded = this.waiters.length > 0 || this.storedRevision !== this.owner.machine.revision
    if (this.isBusy || !isNeeded) return
    this.isBusy = true
    this.leadership.deps.world.timers.endOfTurn(this.write)
  }

  /**
   * Calls `done` once the next write is committed. If writes are still failing after `timeoutUs`, calls it with
   * REQUEST_TIMED_OUT.
   */
  commit(timeoutUs: number, done: (error: ErrorCode) => void): void {
    if (this.ended !== ErrorCode.NONE) return done(this.ended)
    this.waiters.push({ untilUs: this.leadership.deps.world.clock.monotonicUs() + timeoutUs, done })
    this.update()
  }

  /** Stops writing. Callers that are waiting for the in-flight write still receive its result. */
  end(error: ErrorCode): void {
    this.ended = error
    this.retry?.cancel()
    for (const { done } of this.waiters.splice(0)) done(error)
  }

  private readonly write = (): void => {
    if (this.ended !== ErrorCode.NONE) return
    const { deps, key, leaderEpoch } = this.leadership
    const { revision, snapshot } = this.owner.machine
    const startedUs = deps.world.clock.monotonicUs()
    const waiters = this.waiters.splice(0)
    deps.counters.stateWrites++
    deps.states.write(key, { ...snapshot, stateEpoch: this.stateEpoch, leaderEpoch }, (error) => {
      if (error === ErrorCode.NONE) {
        this.storedRevision = revision
        this.confirmedUs = startedUs
        this.succeeded(waiters)
      } else this.failed(waiters, error)
      this.owner.changed()
    })
  }

  private succeeded(waiters: readonly Waiter[]): void {
    this.isBusy = false
    this.isFailing = false
    this.backoff.reset()
    for (const { done } of waiters) done(ErrorCode.NONE)
  }

  private failed(waiters: readonly Waiter[], error: ErrorCode): void {
    const { world, log, counters } = this.leadership.deps
    counters.failedStateWrites++
    this.waiters = [...waiters, ...this.waiters]
    if (this.ended !== ErrorCode.NONE) return this.end(this.ended)
    const final = FINAL_ERRORS.get(error)
    if (final !== undefined) return this.owner.fenced(final)
    log.warn('write', { ...logFields(this.leadership), error: errorName(error) }, FAILED)
    this.isFailing = true
    this.retry = world.timers.after(this.backoff.nextUs(), this.write)
    const nowUs = world.clock.monotonicUs()
    const late = this.waiters.filter(({ untilUs }) => untilUs <= nowUs)
    this.waiters = this.waiters.filter(({ untilUs }) => untilUs > nowUs)
    for (const { done } of late) done(ErrorCode.REQUEST_TIMED_OUT)
  }
}

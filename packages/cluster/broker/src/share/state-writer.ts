import { ErrorCode, errorName, type Timer } from '@millrace/base'
import type { DeliveryMachine } from '@millrace/share'
import { Backoff } from '../backoff.ts'
import { logFields, type Leadership } from './deps.ts'

const FAILED = 'the state of a share partition could not be written: retrying, and delivering no records until then'

/** Errors after which no write of this state can succeed, and what they mean for a member whose acknowledgement was in it. */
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
  /** A write has succeeded or failed. */
  changed(): void
  /** The state belongs to another leader, or was reset or deleted. */
  fenced(error: ErrorCode): void
}

/**
 * Stores the machine's state, one snapshot at a time. What changes during a write goes into the next one. A change is never undone: a failed
 * write may have been committed, so it is repeated with the current state until it succeeds or is fenced.
 */
export class StateWriter {
  /** When the last successful write began. No later leader had read the state at that time. */
  confirmedUs = -Infinity
  isFailing = false
  private readonly leadership: Leadership
  private readonly owner: WriterOwner
  private readonly stateEpoch: number
  private readonly backoff: Backoff
  /** Those who need a write that has not begun. */
  private waiters: Waiter[] = []
  private storedRevision = -1
  /** A write is scheduled, in flight, or waits for its retry. */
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

  /** Calls `done` when a write that begins after this call is committed, or with REQUEST_TIMED_OUT when one fails after `timeoutUs`. */
  commit(timeoutUs: number, done: (error: ErrorCode) => void): void {
    if (this.ended !== ErrorCode.NONE) return done(this.ended)
    this.waiters.push({ untilUs: this.leadership.deps.world.clock.monotonicUs() + timeoutUs, done })
    this.update()
  }

  /** Begins no more writes. Those who wait for the write in flight still learn whether it succeeds. */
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

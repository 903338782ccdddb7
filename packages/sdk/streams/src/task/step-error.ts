import { inspect } from 'node:util'
import type { ConsumedRecord } from '@millrace/client'
import type { Receive } from '../graph/node.ts'
import { type Row, type StreamRecord, Tombstone } from '../row.ts'

/** A record could not be decoded, processed or encoded. `cause` is the error of the user function or of the format. */
export class StepError extends Error {
  override readonly name = 'StepError'
  readonly retriable = false
  readonly fix = 'Fix the step or the record. Or set onError to skip such records or write them to a dead letter queue.'
  readonly step: string
  /**
   * The record as the failing step received it. For a failed timer, this holds the timer's key and time. Null if the
   * input record could not be decoded.
   */
  readonly record: StreamRecord | null
  /** The input record that led to the error, or null if a timer did. */
  readonly input: ConsumedRecord | null
  /** The index of the input on which the step has received `record`, if that call failed. @internal */
  side: number | undefined

  constructor(
    step: string,
    { record, input }: { record: StreamRecord | null; input: ConsumedRecord | null },
    cause: unknown,
  ) {
    const location = input === null ? '' : `, topic ${input.topic} partition ${input.partition} offset ${input.offset}`
    super(`step ${step}${location}: ${describeCause(cause)}`, { cause })
    this.step = step
    this.record = record
    this.input = input
  }
}

/** The rows for which a step has had effects before it failed. Processing them again would repeat these. */
export const PARTLY_EMITTED: WeakSet<StreamRecord> = new WeakSet()

/** Describes a thrown value, which need not be an `Error`. */
function describeCause(cause: unknown): string {
  if (cause instanceof Error) return cause.message
  return typeof cause === 'string' ? cause : inspect(cause)
}

/**
 * Reports errors in steps to the task's host (the worker or the test driver). If the host responds by throwing, the
 * task stops, even if a step or a user function catches that exception.
 */
export class StepErrors {
  /** The record that is being processed. */
  input: ConsumedRecord | null = null
  private readonly decide: (error: StepError) => void
  private stop: { readonly error: unknown } | null = null

  constructor(decide: (error: StepError) => void) {
    this.decide = decide
  }

  /** Reports an error to the host. Returns normally if the row is skipped, and throws if the task must stop. */
  fail(step: string, record: StreamRecord | null, error: unknown, side?: number): void {
    if (this.stop === null)
      try {
        return this.decide(Object.assign(new StepError(step, { record, input: this.input }, error), { side }))
      } catch (thrown) {
        this.stop = { error: thrown }
      }
    throw this.stop.error
  }

  /**
   * Wraps a step's receiver so that errors are reported under that step's name. The errors do not propagate, so
   * upstream steps continue as if the row had been accepted. Tombstones go to `receiveTombstone` if there is one.
   */
  guard(step: string, receive: Receive, receiveTombstone: Receive = receive): Receive {
    return (row, input) => {
      try {
        if (row.value === null && row instanceof Tombstone) receiveTombstone(row, input)
        else receive(row, input)
      } catch (error) {
        this.fail(step, row, error, input)
      }
    }
  }

  /** Like `guard`, for a row that a step has kept or made itself. */
  attempt(step: string, row: Row, receive: (row: Row) => void): void {
    try {
      receive(row)
    } catch (error) {
      this.fail(step, row, error)
    }
  }

  /** Runs `run`, and attributes any errors to `record`. */
  within(record: ConsumedRecord | null, run: () => void): void {
    const before = this.input
    this.input = record
    try {
      run()
    } finally {
      this.input = before
    }
  }

  /**
   * Runs one of the host's calls into the task. If the host's error handler threw during the call, that error is
   * rethrown at the end, even if a step caught it.
   */
  call(run: () => void): void {
    this.beginCall()
    run()
    this.endCall()
  }

  /** `beginCall` and `endCall` are equivalent to `call`, but avoid allocating a closure for each record. */
  beginCall(): void {
    this.stop = null
  }

  endCall(): void {
    if (this.stop !== null) throw this.stop.error
  }
}

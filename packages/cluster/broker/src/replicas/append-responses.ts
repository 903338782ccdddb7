import { ErrorCode } from '@millrace/base'

/** Receives the result of an append. `baseOffset`, `logStart` and `logAppendTimeMs` are -1 if they are unknown, and mostly after an error. */
export type AppendCallback = (
  error: ErrorCode,
  baseOffset: number,
  logStart: number,
  logAppendTimeMs: number,
  /** Explains the error, if the code alone doesn't. */
  message?: string,
) => void

interface Appended {
  readonly callback: AppendCallback
  readonly baseOffset: number
  readonly logAppendTimeMs: number
}

interface Pending extends Appended {
  readonly error: ErrorCode
  readonly logStart: number
  /** The reason of a rejection, if the error code doesn't say it. */
  readonly message?: string
}

/**
 * The responses to appends. They are delivered at the end of the turn, after the batches were sent to the followers, and in the order in which
 * they were added.
 */
export class AppendResponses {
  private pending: Pending[] = []
  private readonly schedule: () => void

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  succeed({ callback, baseOffset, logAppendTimeMs }: Appended, logStart: number): void {
    this.add({ callback, error: ErrorCode.NONE, baseOffset, logStart, logAppendTimeMs })
  }

  fail(callback: AppendCallback, error: ErrorCode): void {
    this.add({ callback, error, baseOffset: -1, logStart: -1, logAppendTimeMs: -1 })
  }

  /** The log has rejected the batch. The response includes the log start offset. */
  reject(rejection: Required<Pick<Pending, 'callback' | 'error' | 'message' | 'logStart'>>): void {
    this.add({ ...rejection, baseOffset: -1, logAppendTimeMs: -1 })
  }

  add(pending: Pending): void {
    if (this.pending.length === 0) this.schedule()
    this.pending.push(pending)
  }

  deliver(): void {
    const batch = this.pending
    if (batch.length === 0) return
    this.pending = []
    for (const { callback, error, baseOffset, logStart, logAppendTimeMs, message } of batch)
      callback(error, baseOffset, logStart, logAppendTimeMs, message)
  }
}

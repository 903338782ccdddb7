import { ErrorCode } from '@millrace/base'

/** Receives the result of an append. `baseOffset`, `logStart` and `logAppendTimeMs` are -1 if they are unknown, and mostly after an error. */
export type AppendAnswer = (
  error: ErrorCode,
  baseOffset: number,
  logStart: number,
  logAppendTimeMs: number,
  /** Explains the error, if the code alone doesn't. */
  message?: string,
) => void

interface Appended {
  readonly answer: AppendAnswer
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
export class Answers {
  private pending: Pending[] = []
  private readonly schedule: () => void

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  succeed({ answer, baseOffset, logAppendTimeMs }: Appended, logStart: number): void {
    this.add({ answer, error: ErrorCode.NONE, baseOffset, logStart, logAppendTimeMs })
  }

  fail(answer: AppendAnswer, error: ErrorCode): void {
    this.add({ answer, error, baseOffset: -1, logStart: -1, logAppendTimeMs: -1 })
  }

  /** The log has rejected the batch. The response includes the log start offset. */
  refuse(refusal: Required<Pick<Pending, 'answer' | 'error' | 'message' | 'logStart'>>): void {
    this.add({ ...refusal, baseOffset: -1, logAppendTimeMs: -1 })
  }

  add(pending: Pending): void {
    if (this.pending.length === 0) this.schedule()
    this.pending.push(pending)
  }

  give(): void {
    const batch = this.pending
    if (batch.length === 0) return
    this.pending = []
    for (const { answer, error, baseOffset, logStart, logAppendTimeMs, message } of batch)
      answer(error, baseOffset, logStart, logAppendTimeMs, message)
  }
}

import { findAuthorizationError } from '@millrace/client'
import { Ledger, type Operation, type TopicPartition } from '@millrace/history-checker'
import { SentValues } from './values.ts'

/** An error that a client received and recovered from. */
export interface ClientError {
  readonly client: string
  readonly atUs: number
  readonly message: string
  /** Set if no operation has failed, and the client only warned, as it does after retrying for some seconds. */
  readonly isWarning?: true
}

/** Records the operations, transactions and errors of all clients of a run. */
export class Recorder {
  readonly history: Operation[] = []
  readonly ledger = new Ledger()
  readonly values = new SentValues()
  /** Microseconds since the start of the run. */
  readonly nowUs: () => number
  private readonly report: (reportError: ClientError) => void
  private readonly lastMessages = new Map<string, string>()
  private readonly denial = new AbortController()
  private successes = 0

  constructor(nowUs: () => number, report: (reportError: ClientError) => void = () => undefined) {
    this.nowUs = nowUs
    this.report = report
  }

  /** The number of operations and transactions that have succeeded. */
  get progress(): number {
    return this.successes
  }

  /**
   * A signal that is aborted when a client gets an authorization error. The run then ends, because it would prove too
   * little without that client.
   */
  get denied(): AbortSignal {
    return this.denial.signal
  }

  /** Records the start of an operation. The caller must call `end` later. */
  begin(operation: Pick<Operation, 'client' | 'kind' | 'values'> & TopicPartition & Partial<Operation>): Operation {
    const begun: Operation = {
      invokedUs: this.nowUs(),
      endedUs: Number.POSITIVE_INFINITY,
      outcome: 'info',
      ...operation,
    }
    this.history.push(begun)
    return begun
  }

  end(operation: Operation, outcome: Operation['outcome']): void {
    operation.endedUs = this.nowUs()
    operation.outcome = outcome
    if (outcome === 'ok') this.successes++
  }

  /** Adds an operation that has succeeded. */
  add(operation: Omit<Operation, 'outcome'>): void {
    this.history.push({ ...operation, outcome: 'ok' })
    this.successes++
  }

  /** Reports an error, once per client and distinct error. */
  reportError(client: string, error: unknown): void {
    const denial = findAuthorizationError(error)
    if (denial !== null) this.denial.abort(denial)
    const message = error instanceof Error ? `${error.name}: ${error.message}` : String(error)
    if (this.lastMessages.get(client) === message) return
    this.lastMessages.set(client, message)
    this.report({ client, atUs: this.nowUs(), message })
  }
}

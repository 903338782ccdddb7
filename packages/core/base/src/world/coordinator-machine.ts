/**
 * A callback that sends a response. The state machine does not call it, but passes it through from the request to the
 * response.
 */
export type Reply<R> = (response: R) => void

/** An encoded record of an internal topic. A null value is a tombstone: compaction then removes the key. */
export interface CoordinatorRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
  readonly headers?: readonly CoordinatorHeader[]
}

/** A record header, for data that has no field in the record's value format. */
export interface CoordinatorHeader {
  readonly key: string
  readonly value: Uint8Array | null
}

/**
 * A response to send once all earlier records of `id` are committed.
 *
 * A coordinator can also pass its own function as `reply` to act after the commit, for example to send transaction
 * markers. That function is not called if the commit times out, so `tick` must retry the action.
 */
export interface CoordinatorResponse<R = never> {
  /** The group id or transactional id that the request was about. */
  readonly id: string
  readonly reply: Reply<R>
  readonly response: R
}

/** Records that belong to a producer's transaction. */
export interface TransactionalRecords {
  readonly producerId: number
  readonly producerEpoch: number
  readonly records: readonly CoordinatorRecord[]
}

/**
 * The result of one state machine call. The records form one atomic batch. They are already applied, so the state
 * machine must be discarded if they cannot be appended.
 */
export interface Decision {
  readonly records: readonly CoordinatorRecord[]
  /** Further records, which are part of a client's transaction and take effect when it commits. */
  readonly transactional?: TransactionalRecords | null
  readonly responses: readonly CoordinatorResponse[]
}

/**
 * The state of a coordinator (of groups, transactions, …) for one partition of its internal topic. It has no clock and
 * does no I/O. The broker loads it from the log, passes it requests and the time, appends its records and sends its
 * responses.
 *
 * `nowMs` is a monotonic time for timeouts. It can stay far from the real date if the machine's clock was wrong at
 * startup.
 *
 * `wallMs` is the wall clock, which can jump, and defaults to `nowMs`. Use it for timestamps in the log and for
 * comparisons with them.
 */
export interface CoordinatorMachine<Request> {
  /**
   * Applies a record of the log; records come in log order. `producerId` is given for records in the transaction of a
   * client. Throws when the record cannot be read; it is then skipped.
   */
  // oxlint-disable-next-line max-params -- the parts of a record, and its producer.
  replay(key: Uint8Array, value: Uint8Array | null, producerId?: number, headers?: readonly CoordinatorHeader[]): void
  /**
   * Called when a marker in the log ends a producer's transaction. Only state machines with transactional records need
   * it.
   */
  transactionEnded?(producerId: number, commit: boolean): void
  /** Ends the replay of the log. All timeouts start at `nowMs`. */
  loaded(nowMs: number, wallMs?: number): Decision
  /** Handles a request. Its response may be returned by this call or by any later one. */
  handle(request: Request, nowMs: number, wallMs?: number): Decision
  /** Whether the request can be handled while the log accepts no records. */
  isReadOnly(request: Request): boolean
  /** Runs the work that is due. Timestamped state is expired against `earliestMs`, a lower bound on the true time. */
  tick(nowMs: number, wallMs?: number, earliestMs?: number): Decision
  /** When `tick` must be called next; Infinity when nothing is planned. */
  readonly nextDueMs: number
  /**
   * Throws `BrokenInvariant` if the state contradicts itself. It visits all state, so only tests and the simulator call
   * it.
   */
  checkInvariants?(): void
}

/** Collects the result of one call of a state machine. */
export class DecisionBuilder<R> implements Decision {
  readonly records: CoordinatorRecord[] = []
  readonly responses: CoordinatorResponse[] = []
  private readonly encode: (record: R) => CoordinatorRecord
  private readonly apply: (record: R) => void

  /** `apply` changes the state by one record. It is also used to replay the log. */
  constructor(encode: (record: R) => CoordinatorRecord, apply: (record: R) => void) {
    this.encode = encode
    this.apply = apply
  }

  /**
   * Adds a record to the batch and applies it immediately. Change durable state only this way, so that replaying the
   * log reproduces it.
   */
  record(record: R): void {
    this.records.push(this.encode(record))
    this.apply(record)
  }

  /** Adds a response. It is sent once all earlier records of `id` are committed. */
  respond<T>(id: string, reply: Reply<T>, response: T): void {
    const respond: CoordinatorResponse<T> = { id, reply, response }
    // The list only pairs each response with its own reply function, so the response type can be dropped.
    this.responses.push(respond as unknown as CoordinatorResponse)
  }
}

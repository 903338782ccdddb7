/**
 * Sends a response. A caller passes it to the state machine with the request and gets it back with the response; the state machine never
 * calls it.
 */
export type Reply<R> = (response: R) => void

/** An encoded record of an internal topic. A null value is a tombstone: compaction then removes the key. */
export interface CoordinatorRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
  readonly headers?: readonly CoordinatorHeader[]
}

/** Data that the format of the value has no field for. */
export interface CoordinatorHeader {
  readonly key: string
  readonly value: Uint8Array | null
}

/**
 * A response to send once all earlier records of `id` are committed. `reply` can also be a function of the coordinator itself, which then acts on
 * committed records, for example to send transaction markers. It is not called if the commit takes too long, so `tick` must retry it.
 */
export interface CoordinatorResponse<R = never> {
  /** The group id or transactional id that the request was about. */
  readonly id: string
  readonly reply: Reply<R>
  readonly response: R
}

/** Records in the transaction of a producer. */
export interface TransactionalRecords {
  readonly producerId: number
  readonly producerEpoch: number
  readonly records: readonly CoordinatorRecord[]
}

/**
 * The result of one call of a state machine. The records are one atomic batch. The state machine already contains their effect, so if they
 * cannot be appended it must be discarded.
 */
export interface Decision {
  readonly records: readonly CoordinatorRecord[]
  /** Further records, which are part of a client's transaction and take effect when it commits. */
  readonly transactional?: TransactionalRecords | null
  readonly responses: readonly CoordinatorResponse[]
}

/**
 * The state of a coordinator (of groups, transactions, …) for one partition of its internal topic. It has no clock and no I/O: the runtime in
 * the broker loads it from the log, passes requests and the time to it, appends its records and sends its responses.
 *
 * `nowMs` is monotonic and is for timeouts. It can differ from the date for long when the clock of the machine was wrong at the start. Times that are
 * written to the log, or compared with such times, are `wallMs`, the wall clock, which can jump; `nowMs` if it is missing.
 */
export interface CoordinatorMachine<Request> {
  /**
   * Applies a record of the log; records come in log order. `producerId` is given for records in the transaction of a client. Throws when the record
   * cannot be read; it is then skipped.
   */
  // oxlint-disable-next-line max-params -- the parts of a record, and its producer.
  replay(key: Uint8Array, value: Uint8Array | null, producerId?: number, headers?: readonly CoordinatorHeader[]): void
  /** A marker in the log has ended the transaction of a producer. Only state machines with transactional records need this. */
  transactionEnded?(producerId: number, commit: boolean): void
  /** Ends the replay of the log. All timeouts start at `nowMs`. */
  loaded(nowMs: number, wallMs?: number): Decision
  /** The response may come with this call or with any later one. */
  handle(request: Request, nowMs: number, wallMs?: number): Decision
  /** Whether the request can be handled while the log accepts no records. */
  isReadOnly(request: Request): boolean
  /** Does what is due. What has a timestamp expires by `earliestMs`, the earliest that the true time can be. */
  tick(nowMs: number, wallMs?: number, earliestMs?: number): Decision
  /** When `tick` must be called next; Infinity when nothing is planned. */
  readonly nextDueMs: number
  /** Throws `BrokenInvariant` if the state contradicts itself. It visits all state, so only tests and the simulator call it. */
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
   * Adds a record to the batch and applies it at once. If durable state changes only here and in the replay of the log, the log always leads
   * to the same state.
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

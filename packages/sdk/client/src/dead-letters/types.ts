import type { ConsumedRecord, RecordHeader } from '../records/record.ts'

/** The position of a dead letter in its dead letter topic. */
export interface DeadLetterPosition {
  readonly partition: number
  readonly offset: number
}

/** A record's most recent failure, parsed from its headers. Fields that the headers omit are null. */
export interface DeadLetterFailure {
  /** The kind of program that wrote the dead letter. `connector` includes Kafka Connect. */
  readonly writer: 'consumer' | 'connector' | 'stream' | 'share-group' | 'spring' | null
  /** The consumer group, share group, connector or stream step that failed. */
  readonly failedIn: string | null
  /** The topic from which the record was read. */
  readonly origin: string | null
  readonly originPartition: number | null
  readonly originOffset: number | null
  /** The class of the error, such as `TypeError`. */
  readonly error: string | null
  readonly message: string | null
  readonly stack: string | null
  readonly attempts: number | null
}

/**
 * The state of a dead letter:
 *
 * - `waiting`: it can be sent back.
 * - `sent`: it was sent back.
 * - `no-origin`: its headers name no origin topic, or an internal one.
 * - `no-payload`: its writer did not copy the key and the value.
 */
export type DeadLetterState = 'waiting' | 'sent' | 'no-origin' | 'no-payload'

/** A record of a dead letter topic. Its bytes are views of the fetched data: copy them if they are kept for long. */
export interface DeadLetter extends ConsumedRecord, DeadLetterFailure {
  /** The headers of the original record, without those that describe this failure. */
  readonly headers: readonly RecordHeader[]
  /** The ID of the `DeadLetterCause` that this dead letter belongs to. */
  readonly cause: string
  readonly state: DeadLetterState
  /** How many times the record had been sent back before this failure. */
  readonly timesSentBack: number
}

/** Selects dead letters. A dead letter must match all properties that are set. */
export interface DeadLetterFilter {
  /** A cause ID, or text to search for in the error class and message (case-insensitive). */
  readonly cause?: string | undefined
  /** The topic from which the records were read. */
  readonly origin?: string | undefined
  /** The earliest timestamp, inclusive, in milliseconds since the Unix epoch. */
  readonly since?: number | undefined
  /** The latest timestamp, exclusive, in milliseconds since the Unix epoch. */
  readonly until?: number | undefined
  /** Selects only the dead letter at this position. */
  readonly at?: DeadLetterPosition | undefined
  /** Leaves out the dead letters at these positions. */
  readonly except?: readonly DeadLetterPosition[] | undefined
}

/** The progress of a call. `read` and `total` count offsets, so they include transaction markers. */
export interface DeadLetterProgress {
  readonly read: number
  readonly total: number
  /** The number of records sent back so far. */
  readonly sent: number
}

/** Options of `deadLetters.list` and `deadLetters.read`. */
export interface DeadLetterOptions extends DeadLetterFilter {
  /** Reads only this many offsets at the end of each partition. Default: all. */
  readonly last?: number | undefined
  /** Called after each batch. */
  readonly onProgress?: ((progress: DeadLetterProgress) => void) | undefined
  /** Aborting this signal makes the call reject with `AbortError`. */
  readonly signal?: AbortSignal | undefined
}

/** Dead letter counts, in total and per `DeadLetterState`. */
export interface DeadLetterCounts {
  readonly total: number
  readonly waiting: number
  readonly sent: number
  readonly noOrigin: number
  readonly noPayload: number
}

/**
 * A group of dead letters with the same `writer`, `failedIn`, `origin` and `error`, whose messages differ only in
 * numbers and IDs. `message` comes from the newest dead letter.
 */
export interface DeadLetterCause
  extends DeadLetterCounts, Pick<DeadLetterFailure, 'writer' | 'failedIn' | 'origin' | 'error' | 'message'> {
  /** An ID of eight hexadecimal digits that is stable across calls. */
  readonly id: string
  readonly firstTimestamp: number
  readonly lastTimestamp: number
  readonly newest: DeadLetterPosition
}

/** The dead letters of a topic that match a filter. */
export interface DeadLetterList extends DeadLetterCounts {
  readonly topic: string
  /** The first 1,000 causes that were found, the most frequent first. */
  readonly causes: readonly DeadLetterCause[]
  /**
   * The number of dead letters whose cause is not listed because `causes` has reached its size limit. The totals
   * include these dead letters.
   */
  readonly ungrouped: number
  /** The number of offsets that were not read because of the `last` option. */
  readonly unread: number
  /**
   * The reason why the send-back progress could not be read, or null. If it is set, dead letters that were already sent
   * back are counted as waiting.
   */
  readonly sentUnknown: string | null
}

/** Options of `deadLetters.sendBack`. */
export interface SendBackOptions extends Omit<DeadLetterOptions, 'last'> {
  /**
   * The topic to send records back to. It is not taken from the dead letters' headers, because anyone who can write a
   * dead letter could then have records sent to any topic.
   */
  readonly origin: string
  /** Changes nothing, and returns what a real run would do. */
  readonly dryRun?: boolean | undefined
  /**
   * Sends the records even if several groups read the origin, which then all receive them again. Default false: such a
   * call is refused.
   */
  readonly allGroups?: boolean | undefined
  /**
   * Sends a record to a compacted origin even if its key has a newer value, which it then replaces. Default false: such
   * a record is skipped.
   */
  readonly overwrite?: boolean | undefined
  /** The maximum number of records per second. Default: no limit. */
  readonly rate?: number | undefined
  /**
   * Pass the `endOffsets` from the result of a dry run to skip the dead letters that were written after that dry run.
   */
  readonly endOffsets?: readonly number[] | undefined
}

/** What `deadLetters.sendBack` did, or would do. */
export interface SendBackResult {
  readonly topic: string
  readonly origin: string
  readonly dryRun: boolean
  readonly sent: number
  /** The offset at which the run ends (exclusive), for each partition of the dead letter topic. */
  readonly endOffsets: readonly number[]
  /**
   * Counts of the dead letters that match the filter but were not sent. `otherOrigin` counts those that match
   * everything except `origin`, and `superseded` those whose key has a newer value in a compacted origin.
   */
  readonly skipped: {
    readonly alreadySent: number
    readonly noPayload: number
    readonly noOrigin: number
    readonly otherOrigin: number
    readonly superseded: number
  }
  /** The dead letter that the origin rejected, at which the run stopped; null if the run is complete. */
  readonly rejected: (DeadLetterPosition & { readonly message: string; readonly fix: string }) | null
  /**
   * Whether the origin is compacted. Null if the caller may not describe the topic's configuration, which only a call
   * with `overwrite` accepts.
   */
  readonly compacted: boolean | null
  /**
   * The groups that read the origin topic, all of which receive the records that are sent back. Groups that the caller
   * may not describe are omitted.
   */
  readonly groups: readonly string[]
  /**
   * The number of groups that may be missing from `groups`, because the call could not check whether they read the
   * origin topic.
   */
  readonly uncheckedGroups: number
  /** Whether a run needs the option `allGroups`, because several groups may read the origin, or some are hidden. */
  readonly needsAllGroups: boolean
}

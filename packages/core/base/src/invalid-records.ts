/** A client that has sent a partition records which failed schema validation. */
export interface InvalidRecordWriter {
  readonly topic: string
  /** The partition, or -1 for records that were scheduled for later delivery to the topic. */
  readonly partition: number
  /** The principal with its type, such as `User:alice`. */
  readonly principal: string
  readonly clientId: string
  /** The client's host, without a port. */
  readonly address: string
  readonly outcome: 'refused' | 'reported'
  /** Why the last of these records is invalid. It never quotes a record. */
  readonly reason: string
  readonly records: number
  /** The lowest offset of these records. Null if they were refused, scheduled, or written with acks=0. */
  readonly firstOffset: number | null
  readonly lastOffset: number | null
  readonly firstAtMs: number
  readonly lastAtMs: number
}

/** The records that a topic in report mode has stored without a verdict. */
interface UncheckedRecords {
  readonly topic: string
  readonly records: number
  /** Why the last of them could not be checked. */
  readonly reason: string
  readonly lastAtMs: number
}

/** What a broker has found as a partition leader: the response of `/invalid-records`. */
export interface InvalidRecordsReport {
  readonly broker: number
  /** Why the latest check could not be made, or null if it was made. */
  readonly unavailable: string | null
  /** The writers of the last 24 hours, most recent first. */
  readonly writers: readonly InvalidRecordWriter[]
  /** The topics that have stored records unchecked in the last 24 hours. */
  readonly unchecked: readonly UncheckedRecords[]
}

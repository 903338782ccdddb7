// A member that an error stops says so in the metadata of a committed offset. Unlike its reason for leaving, which the
// coordinator keeps only in memory, that lasts until the group commits the partition again, also on Apache Kafka.

/** The offsets, in one partition, of the records that a member was handling when it stopped. */
export interface OffsetsInProgress {
  readonly first: number
  /** The same as `first` if the record is known. Otherwise any record up to this one may be the cause. */
  readonly last: number
}

export interface StopMark {
  /** When the member stopped, in milliseconds since the Unix epoch. */
  readonly atMs: number
  /**
   * The name of the error, but never its message, which may quote a record. Null if the application left its
   * `for await` loop, because the loop does not learn whether that was for an error or a `break`.
   */
  readonly error: string | null
  /** Null if the error was not about a record. */
  readonly offsets: OffsetsInProgress | null
  /** How many times in a row the group has stopped at the same first offset. */
  readonly times: number
}

const STOP = /(?:^| )stopped=(\d{1,16}) times=(\d{1,9})(?: error=(\w{1,64}))?(?: offsets=(\d{1,16})-(\d{1,16}))?$/

/** Returns the mark in the metadata of a committed offset, or null if it has none. */
export function readStopMark(metadata: string): StopMark | null {
  const [, atMs, times, error = null, first, last] = STOP.exec(metadata) ?? []
  if (atMs === undefined) return null
  const offsets = first === undefined ? null : { first: Number(first), last: Number(last) }
  return { atMs: Number(atMs), error, offsets, times: Number(times) }
}

export function withoutStopMark(metadata: string): string {
  return metadata.replace(STOP, '')
}

/** Adds a mark to metadata, in place of the one that it may have. */
export function withStopMark(metadata: string, { atMs, error, offsets }: Omit<StopMark, 'times'>): string {
  const before = readStopMark(metadata)
  const times = before !== null && before.offsets?.first === offsets?.first ? before.times + 1 : 1
  return [
    withoutStopMark(metadata),
    `stopped=${Math.floor(atMs)} times=${times}`,
    error === null ? '' : `error=${error}`,
    offsets === null ? '' : `offsets=${offsets.first}-${offsets.last}`,
  ]
    .filter((part) => part !== '')
    .join(' ')
}

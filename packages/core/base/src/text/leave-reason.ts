// The reason that Millrace's client gives when an error makes it leave its group. Brokers log and show the reason, so
// it has the error's name and the record's position, but never the error's message, which may quote the record.

/** The error that stopped a group member. */
export interface MemberFailure {
  /** The name of the error, such as `DecodingError`. */
  readonly error: string
  /** The record at which the member failed, or the first one of its batch. Null if the error was not about a record. */
  readonly record: { readonly topic: string; readonly partition: number; readonly offset: number } | null
}

/** The reason of a member that has read all that it was asked to read, as a batch job does. */
export const FINISHED_REASON = 'the consumer has reached its end'

const ERROR_NAME = /^\w{1,64}$/
const REASON = /^failed with (\w{1,64})(?: at offset (\d{1,16}) of ([\w.-]+)-(\d{1,10}))?$/
/** Brokers truncate a longer reason. */
const MAX_CHARACTERS = 255

/** Formats a failure as the reason for leaving a group. */
export function leaveReason({ error, record }: MemberFailure): string {
  const short = `failed with ${ERROR_NAME.test(error) ? error : 'Error'}`
  const long = record === null ? short : `${short} at offset ${record.offset} of ${record.topic}-${record.partition}`
  return long.length <= MAX_CHARACTERS ? long : short
}

/** Parses the result of {@link leaveReason}. Returns null for any other reason. */
export function parseLeaveReason(reason: string): MemberFailure | null {
  const [, error, offset, topic, partition] = REASON.exec(reason) ?? []
  if (error === undefined) return null
  return { error, record: topic === undefined ? null : { topic, partition: Number(partition), offset: Number(offset) } }
}

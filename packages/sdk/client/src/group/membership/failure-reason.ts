import { leaveReason, type MemberFailure } from '@millrace/base'
import { KafkaError } from '../../errors.ts'
import { DecodingError } from '../../records/formats.ts'

/** The position of the record at which a consumer failed. */
export type FailedRecord = MemberFailure['record']

/** Returns the reason that a member gives its coordinator when this error makes it leave. */
export function failureReason(error: unknown, record: FailedRecord = null): string {
  if (!(error instanceof Error)) return leaveReason({ error: 'Error', record })
  const undecodable = [error, error.cause].find((candidate) => candidate instanceof DecodingError)
  if (undecodable !== undefined) return leaveReason({ error: undecodable.name, record: undecodable.record })
  return leaveReason({ error: error instanceof KafkaError ? error.codeName : error.name, record })
}

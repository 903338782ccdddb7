import { leaveReason } from '@millrace/base'
import { KafkaError } from '../../errors.ts'
import type { FailedRecords } from '../../records/failed-records.ts'
import { DecodingError } from '../../records/formats.ts'

/** What others may know about the error that stopped a member. */
export interface Failure {
  /** The error's name. */
  readonly error: string
  readonly records: FailedRecords | null
}

export function describeFailure(error: unknown, records: FailedRecords | null = null): Failure {
  if (!(error instanceof Error)) return { error: 'Error', records }
  const undecodable = [error, error.cause].find((candidate) => candidate instanceof DecodingError)
  if (undecodable !== undefined) return { error: undecodable.name, records: undecodable.record }
  const name = error instanceof KafkaError ? error.codeName : error.name
  return { error: /^\w{1,64}$/.test(name) ? name : 'Error', records }
}

/** Returns the reason that a member gives its coordinator. It names a record only if that is known to be the one. */
export function failureReason({ error, records }: Failure): string {
  const isKnown = records !== null && (records.lastOffset ?? records.offset) === records.offset
  return leaveReason({ error, record: isKnown ? records : null })
}

import { ErrorCode } from '@millrace/base'
import { type ClusterImage, hasSplitDecisions, hasSecurityRecords, hasTierRecords } from '@millrace/metadata'
import {
  type ControllerFrame,
  DIVIDED_DECISIONS_SINCE,
  OLDEST_PROTOCOL_VERSION,
  SECURITY_RECORDS_SINCE,
  TIERED_STORAGE_SINCE,
} from '@millrace/rpc'
import { refusal } from './broker-session.ts'

/** What the metadata log can have that older releases cannot read, the newest first. */
const FORMATS = [
  { isIn: hasTierRecords, since: TIERED_STORAGE_SINCE, what: 'the records of tiered storage' },
  { isIn: hasSplitDecisions, since: DIVIDED_DECISIONS_SINCE, what: 'the format for large clusters' },
  { isIn: hasSecurityRecords, since: SECURITY_RECORDS_SINCE, what: 'ACLs, credentials or quotas' },
]

/** The oldest version of the inter-node protocol that can read this metadata. */
export function oldestReader(image: ClusterImage): number {
  return FORMATS.find(({ isIn }) => isIn(image))?.since ?? OLDEST_PROTOCOL_VERSION
}

/** The response to a broker with this version of the inter-node protocol if it cannot read this metadata; else null. */
export function unreadableRefusal(image: ClusterImage, version: number): ControllerFrame | null {
  const format = FORMATS.find(({ isIn, since }) => version < since && isIn(image))
  if (format === undefined) return null
  const message = `this release of the broker cannot read the metadata log, which has ${format.what}: upgrade it`
  return refusal(ErrorCode.UNSUPPORTED_VERSION, message)
}

import { ErrorCode } from '@millrace/base'
import { type ClusterImage, describeLevelGap, metadataLevel } from '@millrace/metadata'
import type { ControllerFrame } from '@millrace/rpc'
import { refusal } from './broker-session.ts'

/** Returns a refusal if a broker does not support the cluster's metadata level, or else null. */
export function unreadableRefusal(image: ClusterImage, supported: number): ControllerFrame | null {
  const level = metadataLevel(image)
  if (supported >= level) return null
  const message = `this release of the broker cannot read the metadata log, because ${describeLevelGap(supported, level)}`
  return refusal(ErrorCode.UNSUPPORTED_VERSION, message)
}

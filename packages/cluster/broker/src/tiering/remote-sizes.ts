import { NO_TIER_HEAD } from '@millrace/metadata'
import { BrokerReplica } from '../replicas/replica.ts'
import type { Replica } from '../types.ts'
import type { BrokerTiering } from './broker-tiering.ts'
import type { RemoteSizes } from './status.ts'

/** Null unless the replica's topic is tiered. */
export function remoteSizesOf(replica: Replica, tiering: BrokerTiering | null): RemoteSizes | null {
  if (!(replica instanceof BrokerReplica) || !replica.settings.config.remoteStorageEnable) return null
  const { bytes, endOffset: uploadedEnd } = replica.tierHead ?? NO_TIER_HEAD
  const { sizeBytes, logStart, endOffset } = replica.log
  const { pendingBytes = 0, oldestPendingMs = 0 } = tiering?.backlog(replica) ?? {}
  const onlyLocal = Math.max(0, endOffset - Math.max(logStart, uploadedEnd)) / Math.max(1, endOffset - logStart)
  return {
    bytes,
    logBytes: bytes + Math.round(onlyLocal * sizeBytes),
    pendingBytes,
    pendingMs: Math.round(oldestPendingMs),
  }
}

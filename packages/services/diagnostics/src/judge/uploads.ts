import { durationText, sizeText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { PartitionState } from '../snapshot.ts'

/** How long a segment may wait for its upload. This matches the alert MillraceUploadsBehind. */
const MAX_WAIT_MS = 15 * 60_000

/** A finding if sealed segments of a tiered topic have waited too long for their upload; otherwise null. */
export function diagnoseUploads(
  name: string,
  partitions: readonly Pick<PartitionState, 'partition' | 'remote'>[],
): Finding | null {
  const [worst] = partitions
    .filter(({ remote }) => (remote?.pendingMs ?? 0) > MAX_WAIT_MS)
    .toSorted((a, b) => (b.remote?.pendingMs ?? 0) - (a.remote?.pendingMs ?? 0))
  if (worst?.remote === undefined) return null
  const size = sizeText(partitions.reduce((sum, { remote }) => sum + (remote?.pendingBytes ?? 0), 0))
  return {
    kind: 'uploads-behind',
    severity: 'warning',
    message: `Topic ${name} has ${size} that are not uploaded to tiered storage and stay on disk. Partition ${worst.partition} has waited for ${durationText(worst.remote.pendingMs)}.`,
    brief: `${size} not uploaded`,
    fix: "Check the leader's log for errors of the bucket. If there are none, look for an open transaction, or raise remote.log.manager.copy.max.bytes.per.second.",
    subject: { type: 'topic', name, partition: worst.partition },
    sinceMs: null,
    dueMs: null,
  }
}

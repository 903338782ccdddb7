import { METADATA_LEVEL_FEATURE } from '@millrace/base'
import type { Feature } from '@millrace/client'
import type { Finding } from '../finding.ts'

/**
 * Returns a finding if an upgrade is not finalized: the broker that reported `features` supports a newer metadata level
 * than the cluster uses.
 */
export function diagnoseUpgrade(features: readonly Feature[]): Finding | null {
  const feature = features.find(({ name }) => name === METADATA_LEVEL_FEATURE)
  const newest = feature?.supported?.max ?? 0
  if (feature === undefined || feature.level >= newest) return null
  return {
    kind: 'upgrade-unfinished',
    severity: 'warning',
    message: `The upgrade is not finalized, so a rollback is still possible. The cluster is at metadata level ${feature.level}, and upgraded nodes support level ${newest}.`,
    brief: 'the upgrade is not finalized',
    fix: 'When all nodes are upgraded and running, and you no longer need a rollback, run: millrace cluster finalize',
    subject: null,
    sinceMs: null,
    dueMs: null,
  }
}

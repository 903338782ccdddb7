// The records of a survivor's disk that the plan of its recovery gives up.
import type { RecoveryPlan } from '@millrace/server'
import type { Sent } from '../../workload/recovery/recovery-clients.ts'

/** Whether the plan says that this record of the survivor's disk is not kept. */
export function isGivenUp({ damage, notes }: RecoveryPlan, record: Sent): boolean {
  const { offset, ackedMs } = record
  const name = nameOf(record)
  // A later leader may have uploaded other records at the offsets of unacknowledged ones, which go to `stray/`.
  if (ackedMs === undefined && notes.some((text) => text.startsWith(`${name} continues after`))) return true
  return damage.some((text) => {
    const range = new RegExp(`^${name}: the offsets (\\d+) to (\\d+) are unreadable`).exec(text)
    return range !== null && (offset === undefined || (offset >= Number(range[1]) && offset <= Number(range[2])))
  })
}

/** After a power cut, a damaged log may be quarantined, and the offset of its last batch unknown. */
export function isBeyondDamage({ partitions, damage }: RecoveryPlan, record: Sent): boolean {
  const name = nameOf(record)
  const endOffset = partitions.find((row) => nameOf(row) === name)?.endOffset ?? Infinity
  return damage.some((text) => text.startsWith(`${name}: its log is`)) && (record.offset ?? Infinity) >= endOffset
}

function nameOf({ topic, partition }: Pick<Sent, 'topic' | 'partition'>): string {
  return `${topic}-${partition}`
}

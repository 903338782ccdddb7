import { NO_CONTROLLER_FIX } from '@millrace/base'
import { type QuorumStatus, toleranceText } from '@millrace/operations'
import type { Finding } from '../finding.ts'

const OF_CLUSTER = { severity: 'problem', subject: null, sinceMs: null, dueMs: null } as const

export const NO_CONTROLLER: Finding = {
  ...OF_CLUSTER,
  kind: 'no-controller',
  message: 'The cluster has no active controller, so nothing can be changed, and partitions get no new leaders.',
  brief: 'no active controller',
  fix: NO_CONTROLLER_FIX,
}

/** Reports the voters that cannot help to commit. An observer with the ID of a silent voter is its replacement. */
export function diagnoseVoters(votes: QuorumStatus, observers: readonly number[] = []): readonly Finding[] {
  const { voters, silent, behind = [] } = votes
  const finding = (id: number, brief: string, fix: string): Finding => ({
    ...OF_CLUSTER,
    kind: 'voter-down',
    message: `Controller ${id} is a voter, but ${brief}. Of the ${voters.length} voters ${toleranceText(votes)}.`,
    brief,
    fix,
  })
  const diskFix = 'Check that it is running, and that the disk of its metadata log is neither hung nor full.'
  return [
    ...silent.map((id) => finding(id, 'does not respond', silentVoterFix(id, observers))),
    ...behind.map((id) => finding(id, 'does not keep up with the metadata log', diskFix)),
  ]
}

function silentVoterFix(id: number, observers: readonly number[]): string {
  // A removal would also take the vote from the replacement, which has the same ID.
  if (observers.includes(id)) return 'Wait: its replacement is running, and gets the vote when it has caught up.'
  return `Start it, and check its log. If it is permanently lost, start a replacement with the same node.id, or remove it: millrace quorum remove-controller ${id}`
}

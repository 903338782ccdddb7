import { countText, durationText, html, type Markup, type MarkupPart } from '@millrace/base'
import type { Client, QuorumDescription } from '@millrace/client'
import {
  isUnresponsive,
  type QuorumMember,
  quorumMembers,
  toleratedFailures,
  type QuorumStatus,
  toQuorumStatus,
} from '@millrace/operations'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'

const ANSWER_MS = 3_000

/** The controllers, or why they are not known. */
export type Controllers = QuorumDescription | { readonly problem: string }

export async function readControllers({ admin }: Client): Promise<Controllers> {
  return admin.quorum
    .describe({ timeoutMs: ANSWER_MS })
    .catch(({ message }: Error) => ({ problem: `The controllers cannot be read: ${message}` }))
}

/** The controller quorum, with each node's lag behind the leader. */
export function controllersTable(controllers: Controllers): Markup {
  if ('problem' in controllers) return emptySection('Controllers', controllers.problem)
  const members = quorumMembers(controllers).filter(({ role, address }) => role !== 'observer' || address !== null)
  return dataTable({ caption: 'Controllers', note: sparesText(toQuorumStatus(controllers)) }, members, [
    rowHeader('Node', ({ id }) => id),
    column('Role', ({ role }) => role),
    column('Address', ({ address }) => address, 'wide'),
    column('Lag', ({ role, lag }) => role !== 'leader' && lag !== null && countText(lag), 'r'),
    column('Last seen', lastSeen, 'r'),
  ])
}

function lastSeen(member: QuorumMember): MarkupPart {
  const { role, idleMs } = member
  return isUnresponsive(member)
    ? html`<span class="err is">${idleMs === Infinity ? 'not yet' : `${durationText(idleMs ?? 0)} ago`}</span>`
    : role !== 'leader' && idleMs !== null && 'now'
}

function sparesText(votes: QuorumStatus): string {
  const { voters, silent } = votes
  const spares = toleratedFailures(votes)
  if (spares < 0) return 'no quorum'
  if (silent.length > 0) return spares === 0 ? 'no further failure tolerated' : `${spares} more may fail`
  return spares === 0 ? 'no failure tolerated' : `${spares} of ${voters.length} may fail`
}

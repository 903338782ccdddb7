import { countText, durationText, html, type Markup } from '@millrace/base'
import type { Client, QuorumDescription } from '@millrace/client'
import {
  isUnresponsive,
  type QuorumMember,
  quorumMembers,
  toleratedFailures,
  type QuorumStatus,
  toQuorumStatus,
} from '@millrace/operations'

const ANSWER_MS = 3_000
const ROLES = { leader: 'leader', voter: 'voter', observer: 'observer' } as const

/** The controllers, or why they are not known. */
export type Controllers = QuorumDescription | { readonly problem: string }

export async function readControllers({ admin }: Client): Promise<Controllers> {
  return admin.quorum
    .describe({ timeoutMs: ANSWER_MS })
    .catch(({ message }: Error) => ({ problem: `The controllers cannot be read: ${message}` }))
}

/** The controller quorum, with each node's lag behind the leader. */
export function controllersTable(controllers: Controllers): Markup {
  if ('problem' in controllers)
    return html`<h2>Controllers</h2>
      <p class="foot">${controllers.problem}</p>`
  const members = quorumMembers(controllers).filter(({ role, address }) => role !== 'observer' || address !== null)
  return html`<table>
    <caption>
      Controllers
      <small>${sparesText(toQuorumStatus(controllers))}</small>
    </caption>
    <thead>
      <tr>
        <th>Node</th>
        <th>Role</th>
        <th class="wide">Address</th>
        <th class="r">Lag</th>
        <th class="r">Last seen</th>
      </tr>
    </thead>
    <tbody>
      ${members.map(renderRow)}
    </tbody>
  </table>`
}

function renderRow(member: QuorumMember): Markup {
  const { id, role, address, lag, idleMs } = member
  const lastSeen = isUnresponsive(member)
    ? html`<span class="err is">${idleMs === Infinity ? 'not yet' : `${durationText(idleMs ?? 0)} ago`}</span>`
    : role !== 'leader' && idleMs !== null && 'now'
  return html`<tr>
    <th scope="row">${id}</th>
    <td>${ROLES[role]}</td>
    <td class="wide">${address}</td>
    <td class="r">${role !== 'leader' && lag !== null && countText(lag)}</td>
    <td class="r">${lastSeen}</td>
  </tr>`
}

function sparesText(votes: QuorumStatus): string {
  const { voters, silent } = votes
  const spares = toleratedFailures(votes)
  if (spares < 0) return 'no quorum'
  if (silent.length > 0) return spares === 0 ? 'no further failure tolerated' : `${spares} more may fail`
  return spares === 0 ? 'no failure tolerated' : `${spares} of ${voters.length} may fail`
}

import { countText, durationText, html, type Markup } from '@millrace/base'
import type { Client, QuorumDescription } from '@millrace/client'
import { sparesOf } from '@millrace/diagnostics'

const ANSWER_MS = 3_000
const SILENT_MS = 10_000

/** The controllers, or why they are not known. */
export type Controllers = QuorumDescription | { readonly problem: string }

export async function readControllers({ admin }: Client): Promise<Controllers> {
  return admin.quorum
    .describe({ timeoutMs: ANSWER_MS })
    .catch(({ message }: Error) => ({ problem: `The controllers are not known: ${message}` }))
}

type Replica = QuorumDescription['voters'][number]
const idOf = ({ id }: Replica): number => id

/** The nodes that decide about the cluster, with how far each is behind the leader. */
export function controllersTable(controllers: Controllers): Markup {
  if ('problem' in controllers)
    return html`<h2>Controllers</h2>
      <p class="foot">${controllers.problem}</p>`
  const { voters, observers, nodes, leaderId } = controllers
  const leader = voters.find(({ id }) => id === leaderId)
  const end = leader?.logEndOffset ?? 0
  // By the clock of the leader, which may differ from that of the console. Older brokers do not tell times.
  const nowMs = leader?.lastFetch ?? -1
  const isSilent = ({ id, lastFetch }: Replica): boolean =>
    id !== leaderId && nowMs > 0 && nowMs - lastFetch > SILENT_MS
  // Brokers observe, too. Only controllers have addresses.
  const waiting = observers.filter(({ id }) => nodes.some((node) => node.id === id))
  const rows = [...voters, ...waiting].map((one) => {
    const isLeader = one.id === leaderId
    const address = nodes.find(({ id }) => id === one.id)?.listeners[0]
    return html`<tr>
      <th scope="row">${one.id}</th>
      <td>${isLeader ? 'leads' : voters.includes(one) ? 'votes' : 'does not vote'}</td>
      <td class="wide">${address !== undefined && `${address.host}:${address.port}`}</td>
      <td class="r">${isLeader ? '' : countText(Math.max(0, end - one.logEndOffset))}</td>
      <td class="r">
        ${isSilent(one) ? html`<span class="err is">${one.lastFetch > 0 ? `${durationText(nowMs - one.lastFetch)} ago` : 'not yet'}</span>` : !isLeader && nowMs > 0 && 'now'}
      </td>
    </tr>`
  })
  return html`<table>
    <caption>
      Controllers
      <small>${sparesText(voters.map(idOf), voters.filter(isSilent).map(idOf))}</small>
    </caption>
    <thead>
      <tr>
        <th>Node</th>
        <th>Role</th>
        <th class="wide">Address</th>
        <th class="r">Records behind</th>
        <th class="r">Last seen</th>
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

function sparesText(voters: readonly number[], silent: readonly number[]): string {
  const spares = sparesOf({ voters, silent })
  if (spares < 0) return 'too few answer'
  if (silent.length > 0) return spares === 0 ? 'no other may stop' : `${spares} more may stop`
  return spares === 0 ? 'all must run' : `${spares} of ${voters.length} may stop`
}

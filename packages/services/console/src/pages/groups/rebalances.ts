import { countText, durationText, html, type Markup, momentText, timeText } from '@millrace/base'
import { buildUrl, type PageRequest } from '../page.ts'
import type { RebalanceCause } from '@millrace/diagnostics'
import { column, dataTable, emptySection } from '../tables.ts'
import type { GroupDetails } from './group-reading.ts'
import { memberHost, memberName } from './members.ts'

const FEW = 4
const DAY_MS = 86_400_000

const REASONS: Readonly<Record<string, string>> = {
  joined: 'joined',
  left: 'left',
  removed: 'was removed',
  'session-timeout': 'timed out',
  'rebalance-timeout': 'did not rejoin in time',
  'subscription-changed': 'changed its subscription',
  'leader-rejoined': 'the leader rejoined',
  'partitions-changed': 'partitions changed',
  'static-replaced': 'static member restarted',
  'assignor-changed': 'assignor changed',
}

export function isTimeout({ reason }: RebalanceCause): boolean {
  return reason === 'session-timeout' || reason === 'rebalance-timeout'
}

/** When and why the group rebalanced. */
export function rebalancesTable(group: GroupDetails, { query, nowMs }: Pick<PageRequest, 'query' | 'nowMs'>): Markup {
  const { rebalances } = group
  if (rebalances === null)
    return emptySection('Rebalances', 'Unknown: only Millrace nodes report them, at their HTTP endpoint.')
  const [newest] = rebalances
  const oldest = rebalances.at(-1)
  if (newest === undefined || oldest === undefined)
    return emptySection('Rebalances', `None since broker ${group.coordinator?.id ?? ''} became the coordinator.`)
  const shown = query['rebalances'] === 'all' ? rebalances : rebalances.slice(0, FEW)
  const rest = rebalances.length - shown.length
  const pausedMs = rebalances.reduce((sum, { durationMs }) => sum + durationMs, 0)
  const note = `${countText(rebalances.length)} since ${momentText(oldest.startedMs, nowMs)}, ${durationText(pausedMs)} in total`
  const table = dataTable({ caption: 'Rebalances', note }, shown, [
    column('Started', ({ startedMs }) =>
      nowMs - startedMs < DAY_MS ? timeText(startedMs) : momentText(startedMs, nowMs),
    ),
    column('Cause', ({ causes: [first, ...others] }) => [
      first !== undefined && causeText(first),
      others.length > 0 && ` and ${others.length} more`,
    ]),
    column('Member', ({ causes: [first] }) => first !== undefined && identifyMember(first, group).name),
    column('Host', ({ causes: [first] }) => first !== undefined && identifyMember(first, group).host, 'wide'),
    column('Duration', ({ durationMs }) => durationText(durationMs), 'r'),
  ])
  return html`${table}
  ${rest > 0 && html`<p class="foot"><a href="${buildUrl(['groups', group.name], { ...query, rebalances: 'all' })}">${countText(rest)} more</a></p>`}`
}

function causeText(cause: RebalanceCause): Markup {
  return html`<span class="${isTimeout(cause) ? 'err' : ''}">${REASONS[cause.reason] ?? cause.reason}</span>`
}

/**
 * Returns the name and host of the member that caused a rebalance. The host is empty if the member has left the group.
 */
function identifyMember(
  { memberId, clientId }: RebalanceCause,
  { members }: GroupDetails,
): { name: string; host: string } {
  const member = members.find((candidate) => candidate.memberId === memberId)
  return member === undefined
    ? { name: clientId === '' ? memberId : clientId, host: '' }
    : { name: memberName(member, members), host: memberHost(member) }
}

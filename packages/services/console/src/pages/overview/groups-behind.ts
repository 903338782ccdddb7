import { pluralize, countText, durationText, html, type Markup } from '@millrace/base'
import { type GroupState, isLagKnown } from '@millrace/diagnostics'
import { spark } from '../../charts/spark.ts'
import { noneText } from '../grants.ts'
import { groupsGap } from '../groups/unknown-groups.ts'
import { nameLink, type PageRequest } from '../page.ts'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'

const ROWS = 5
const BEHIND_MS = 10_000
const LATE_MS = 300_000

/** The lagging groups, the highest time lag first. */
export function groupsBehind({ snapshot }: Pick<PageRequest, 'snapshot'>): readonly GroupState[] {
  return [...snapshot.groups.values()]
    .filter(({ behindMs }) => (behindMs ?? 0) >= BEHIND_MS)
    .toSorted((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0))
}

export function groupsPart(request: PageRequest): Markup {
  const { snapshot, history } = request
  const gap = groupsGap(snapshot)
  if (gap !== null)
    return html`<h2>Consumer lag</h2>
      <p class="foot warn">Consumer lag is currently unknown. ${gap.why}</p>`
  const behind = groupsBehind(request)
  const total = snapshot.groups.size
  const unknown = [...snapshot.groups.values()].filter((group) => !isLagKnown(group)).length
  if (behind.length === 0)
    return emptySection(
      'Consumer lag',
      total === 0 ? noneText(request, 'consumer groups') : restText(total, unknown, 'All groups'),
    )
  const isLate = ({ behindMs }: GroupState): boolean => (behindMs ?? 0) >= LATE_MS
  const note = `${countText(behind.length)} of ${countText(total)}`
  const table = dataTable({ caption: 'Consumer lag', note }, behind.slice(0, ROWS), [
    rowHeader('Group', ({ name }) => nameLink('groups', name)),
    column(
      'Time lag',
      ({ behindMs }) => durationText(behindMs ?? 0),
      'r',
      (group) => isLate(group) && 'err',
    ),
    column('Offset lag', ({ unread }) => unread !== null && countText(unread), 'r wide'),
    column('1 hour', (group) => spark(history.timeLag(group.name), isLate(group) ? 'e' : '')),
    column('Cause', ({ because }) => because),
  ])
  return html`${table}
    <p class="foot">
      ${behind.length > ROWS ? html`<a href="/groups">All groups</a>` : restText(total - behind.length, unknown)}
    </p>`
}

/**
 * Summarizes the lag of the groups that the overview does not list. If any group's lag is unknown, the text says so
 * instead of claiming that all groups are caught up.
 */
function restText(count: number, unknown: number, who = 'All others'): string {
  if (count === 0) return ''
  if (unknown > 0) return `The lag of ${pluralize(unknown, 'group')} is unknown.`
  return `${who} are less than 10 s behind.`
}

import { pluralize, countText, durationText, html, type Markup } from '@millrace/base'
import type { GroupState } from '@millrace/diagnostics'
import { spark } from '../../charts/spark.ts'
import { noneText } from '../grants.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { knowsAllGroups, UNKNOWN_GROUPS } from './unknown-groups.ts'

/**
 * The time lag at which a group counts as behind. Consumers commit only every few seconds, so a small lag is normal.
 */
const BEHIND_MS = 10_000

const SHOWN = {
  '': { name: 'All', has: () => true },
  behind: { name: 'Lagging', has: ({ behindMs }: GroupState) => (behindMs ?? 0) >= BEHIND_MS },
  empty: { name: 'Empty', has: ({ state }: GroupState) => state === 'Empty' || state === 'Dead' },
} as const

const KINDS = {
  '': 'all types',
  consumer: 'consumer',
  classic: 'classic',
  share: 'share',
  streams: 'streams',
  connect: 'connect',
  work: 'other protocols',
} as const

const byNumber =
  (number: (group: GroupState) => number | null) =>
  (a: GroupState, b: GroupState): number =>
    (number(b) ?? 0) - (number(a) ?? 0) || (a.name < b.name ? -1 : 1)

const SORTED = {
  '': { name: 'time lag', compare: byNumber(({ behindMs }) => behindMs) },
  unread: { name: 'offset lag', compare: byNumber(({ unread }) => unread) },
  name: { name: 'name', compare: (a: GroupState, b: GroupState) => (a.name < b.name ? -1 : 1) },
} as const

/** Lists the groups of all types, highest lag first. */
export const groupsPage: Page = { path: '/groups', menuItem: 'groups', show: async (request) => view(request) }

function view(request: PageRequest): PageView {
  const { snapshot, query } = request
  const all = [...snapshot.groups.values()]
  const given: Given = {
    q: query['q'] ?? '',
    show: parseChoice(SHOWN, query['show']),
    kind: parseChoice(KINDS, query['type']),
    sort: parseChoice(SORTED, query['sort']),
  }
  const found = all
    .filter(SHOWN[given.show].has)
    .filter((group) => given.kind === '' || kindOf(group) === given.kind)
    .filter(nameFilter(given.q))
    .toSorted(SORTED[given.sort].compare)
  const rows = found.slice(0, parseRowLimit(query))
  return {
    title: 'Consumer groups',
    main: html`<h1>${renderHeading(all, request)}</h1>
      ${filterForm(all, given)} ${renderTable(rows, request)}
      ${renderFooter('groups', query, { found: found.length, shown: rows.length })}`,
    data: { total: all.length, found: found.length, groups: rows },
  }
}

/**
 * Returns the group type to display: the application type (Connect or Streams) if known, otherwise the group protocol.
 */
export function kindOf({ type, protocolType }: Pick<GroupState, 'type' | 'protocolType'>): keyof typeof KINDS {
  if (protocolType === 'connect' || protocolType === 'streams') return protocolType
  return protocolType === 'consumer' || protocolType === '' || type !== 'classic' ? type : 'work'
}

function renderHeading(all: readonly GroupState[], request: PageRequest): string {
  const behind = all.filter(SHOWN.behind.has).length
  if (behind === 0 && !knowsAllGroups(request.snapshot)) return UNKNOWN_GROUPS
  if (all.length === 0) return noneText(request, 'consumer groups')
  if (behind > 0)
    return `${countText(behind)} of ${pluralize(all.length, 'group')} ${behind === 1 ? 'is' : 'are'} behind.`
  const failing = all.filter(({ retries }) => retries?.isOutage === true).length
  if (failing > 0) return `${pluralize(failing, 'group has', 'groups have')} failed records waiting for a retry.`
  return all.length === 1 ? 'The only group is not behind.' : `None of ${countText(all.length)} groups is behind.`
}

interface Given {
  readonly q: string
  readonly show: keyof typeof SHOWN
  readonly kind: keyof typeof KINDS
  readonly sort: keyof typeof SORTED
}

function filterForm(all: readonly GroupState[], { q, show, kind, sort }: Given): Markup {
  const choices = Object.entries(SHOWN).map(([value, { name, has }]) => {
    const count = value === '' ? '' : `, ${countText(all.filter(has).length)}`
    return html`<label
      ><input type="radio" name="show" value="${value}" ${value === show && html`checked`} />${name}${count}</label
    >`
  })
  const present = new Set<string>(all.map(kindOf))
  const kinds = Object.entries(KINDS).filter(([value]) => value === '' || value === kind || present.has(value))
  const orders = Object.entries(SORTED).map(([value, { name }]) => [value, name] as const)
  return html`<form class="bar gap" action="/groups" data-live-form>
    <label class="sr" for="q">Filter groups by name</label>
    <input class="grow" id="q" name="q" value="${q}" type="search" placeholder="Name, such as billing or shop-*" />
    <fieldset class="seg">
      <legend class="sr">Show</legend>
      ${choices}
    </fieldset>
    <label for="type" class="sr">Type</label
    ><select id="type" name="type" class="wide">
      ${renderOptions(kinds, kind)}
    </select>
    <label for="sort" class="wide">Sort by</label
    ><select id="sort" name="sort" class="wide">
      ${renderOptions(orders, sort)}
    </select>
  </form>`
}

function renderOptions(
  choices: readonly (readonly [value: string, name: string])[],
  chosen: string,
): readonly Markup[] {
  return choices.map(
    ([value, name]) => html`<option value="${value}" ${value === chosen && html`selected`}>${name}</option>`,
  )
}

function renderTable(groups: readonly GroupState[], { history, snapshot }: PageRequest): Markup {
  if (snapshot.groups.size === 0)
    return html`<p class="none">
      A group appears here when its first consumer joins, or when its offsets are set, for example: millrace group
      reset-offsets billing --topic orders --to-earliest
    </p>`
  if (groups.length === 0)
    return html`<p class="none">No group matches. The filter matches any part of the name; * is a wildcard.</p>`
  const hasRetries = groups.some(({ retries }) => retries !== undefined)
  return html`<table class="list long gap">
    <thead>
      <tr>
        <th>Group</th>
        <th class="r">Time lag</th>
        <th class="r wide">Offset lag</th>
        ${hasRetries && html`<th class="r">Waiting retries</th>`}
        <th class="wide">1 hour</th>
        <th>Cause</th>
        <th>State</th>
        <th class="r wide">Members</th>
        <th class="wide">Type</th>
      </tr>
    </thead>
    <tbody>
      ${groups.map((group) => {
        const { name, behindMs, unread, because, state, members, retries, risk } = group
        const isBad = risk?.severity === 'problem'
        return html`<tr>
          <th scope="row"><a href="${buildUrl(['groups', name])}">${name}</a></th>
          <td class="r ${isBad ? 'err' : ''}">${behindMs !== null && durationText(behindMs)}</td>
          <td class="r wide">${unread !== null && countText(unread)}</td>
          ${hasRetries && html`<td class="r ${retries?.isOutage === true && 'warn'}">${retries !== undefined && countText(retries.waiting)}</td>`}
          <td class="wide">${spark(history.timeLag(name), isBad ? 'e' : '')}</td>
          <td>${because}</td>
          <td>${stateText(state)}</td>
          <td class="r wide">${members}</td>
          <td class="wide soft">${KINDS[kindOf(group)]}</td>
        </tr>`
      })}
    </tbody>
  </table>`
}

/** Kafka's name of a state as words: `PreparingRebalance` becomes `preparing rebalance`. */
export function stateText(state: string): string {
  return state.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase()
}

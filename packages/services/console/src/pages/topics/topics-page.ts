import {
  countText,
  durationText,
  html,
  type Markup,
  type MarkupPart,
  pluralize,
  sizeText,
  speedText,
} from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { spark } from '../../charts/spark.ts'
import { searchField, showChoices, sortOptions } from '../forms.ts'
import { noneText } from '../grants.ts'
import { byName, byNumber, nameFilter, parseChoice, parseRowLimit, renderFooter } from '../lists.ts'
import { nameLink, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { sumRemoteBytes } from '../topic/remote-size.ts'

const HIDDEN = html`<abbr class="soft" title="This requires describe-configs on the topic">hidden</abbr>`

const SHOWN = {
  '': { name: 'All', has: () => true },
  risk: { name: 'At risk', has: ({ risk }: TopicState) => risk !== null },
  unread: {
    name: 'No consumers',
    style: 'wide',
    has: ({ groups, isInternal }: TopicState) => groups.length === 0 && !isInternal,
  },
  internal: { name: 'Internal', style: 'wide', has: ({ isInternal }: TopicState) => isInternal },
} as const

const SORTED = {
  '': { name: 'risk, then size', compare: byRisk },
  name: { name: 'name', compare: byName },
  size: { name: 'size', compare: byNumber<TopicState>(({ bytesOnDisks }) => bytesOnDisks) },
  written: { name: 'throughput', compare: byNumber<TopicState>(({ writtenPerSecond }) => writtenPerSecond) },
} as const

/** Lists all topics, starting with those that need attention. */
export const topicsPage: Page = { path: '/topics', menuItem: 'topics', show: async (request) => view(request) }

function view(request: PageRequest): PageView {
  const { snapshot, query } = request
  const all = [...snapshot.topics.values()]
  const show = parseChoice(SHOWN, query['show'])
  const sort = parseChoice(SORTED, query['sort'])
  const found = all
    .filter(SHOWN[show].has)
    .filter(nameFilter(query['q'] ?? ''))
    .toSorted(SORTED[sort].compare)
  const rows = found.slice(0, parseRowLimit(query))
  const atRisk = all.filter(SHOWN.risk.has).length
  return {
    title: 'Topics',
    main: html`<h1>${all.length === 0 ? noneText(request, 'topics') : renderHeading(all.length, atRisk)}</h1>
      ${filterForm(all, { q: query['q'] ?? '', show, sort })} ${renderTable(rows, request)}
      ${renderFooter('topics', query, { found: found.length, shown: rows.length })}`,
    data: { total: all.length, found: found.length, topics: rows.map(toJson) },
  }
}

function renderHeading(total: number, atRisk: number): string {
  if (atRisk === 0)
    return total === 1 ? 'The only topic is not at risk.' : `None of ${countText(total)} topics is at risk.`
  return `${countText(atRisk)} of ${pluralize(total, 'topic')} ${atRisk === 1 ? 'is' : 'are'} at risk.`
}

interface Given {
  readonly q: string
  readonly show: keyof typeof SHOWN
  readonly sort: keyof typeof SORTED
}

function filterForm(all: readonly TopicState[], { q, show, sort }: Given): Markup {
  return html`<form class="bar gap" action="/topics" data-live-form>
    ${searchField('Filter topics by name', 'Name, such as orders or seller.*.stock', q)}
    ${showChoices(SHOWN, all, show)}
    <label for="sort" class="wide">Sort by</label
    ><select id="sort" name="sort" class="wide">
      ${sortOptions(SORTED, sort)}
    </select>
    <a class="b" href="/topics/new">Create topic…</a>
  </form>`
}

function renderTable(topics: readonly TopicState[], { history }: PageRequest): Markup {
  if (topics.length === 0)
    return html`<p class="none">No topic matches. The filter matches any part of the name; * is a wildcard.</p>`
  const hasRemote = topics.some((topic) => sumRemoteBytes(topic) !== null)
  const size = (bytes: number | null): MarkupPart => bytes !== null && sizeText(bytes)
  return dataTable({ style: 'list long gap' }, topics, [
    rowHeader('Topic', (topic) => [
      nameLink('topics', topic.name),
      topic.risk !== null && html`<span class="phone">${renderRisk(topic)}</span>`,
    ]),
    column('Risk', renderRisk, 'wide'),
    column('Partitions', ({ partitions }) => countText(partitions.length), 'r wide'),
    column(hasRemote ? 'Local' : 'Size', ({ bytesOnDisks }) => size(bytesOnDisks), 'r'),
    hasRemote && column('Remote', (topic) => size(sumRemoteBytes(topic)), 'r wide'),
    column('Throughput', formatWritten, 'r'),
    column(
      '1 hour',
      ({ name, risk }) => spark(history.writtenTo(name), risk?.severity === 'problem' ? 'e' : ''),
      'wide',
    ),
    column('Retention', (topic) => (topic.hasHiddenSettings === true ? HIDDEN : keptText(topic.settings)), 'wide'),
    column('Groups', ({ groups }) => countText(groups.length), 'r wide'),
  ])
}

function renderRisk({ risk }: TopicState): Markup | null {
  return risk === null
    ? null
    : html`<span class="${risk.severity === 'problem' ? 'err' : 'warn'} is">${risk.brief}</span>`
}

function formatWritten({ writtenPerSecond, recordsPerSecond }: TopicState): string {
  if (writtenPerSecond !== null) return speedText(writtenPerSecond)
  return recordsPerSecond === null ? '' : `${pluralize(Math.round(recordsPerSecond), 'record')}/s`
}

/** The retention as displayed: `7 days`, `compacted`. */
export function keptText(settings: ReadonlyMap<string, string>): string {
  const policy = settings.get('cleanup.policy') ?? 'delete'
  const kept = settings.get('retention.ms')
  const time = kept === undefined ? 'default' : kept === '-1' ? 'unlimited' : durationText(Number(kept))
  if (!policy.includes('compact')) return time
  return policy.includes('delete') ? `compacted, ${time}` : 'compacted'
}

function toJson(topic: TopicState): object {
  const { partitions, settings } = topic
  return {
    ...topic,
    remoteBytes: sumRemoteBytes(topic),
    partitions: partitions.length,
    settings: Object.fromEntries(settings),
  }
}

function byRisk(a: TopicState, b: TopicState): number {
  return sortWeight(b) - sortWeight(a) || SORTED.size.compare(a, b)
}

function sortWeight({ risk }: TopicState): number {
  return risk === null ? 0 : risk.severity === 'problem' ? 2 : 1
}

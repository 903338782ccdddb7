import { pluralize, countText, durationText, html, type Markup, sizeText, speedText } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { spark } from '../../charts/spark.ts'
import { noneText } from '../grants.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { sumRemoteBytes } from '../topic/remote-size.ts'

const HIDDEN = html`<abbr class="soft" title="This requires describe-configs on the topic">hidden</abbr>`

const SHOWN = {
  '': { name: 'All', has: () => true },
  risk: { name: 'At risk', has: ({ risk }: TopicState) => risk !== null },
  unread: { name: 'No consumers', has: ({ groups, isInternal }: TopicState) => groups.length === 0 && !isInternal },
  internal: { name: 'Internal', has: ({ isInternal }: TopicState) => isInternal },
} as const

const byNumber =
  (number: (topic: TopicState) => number | null) =>
  (a: TopicState, b: TopicState): number =>
    (number(b) ?? 0) - (number(a) ?? 0) || (a.name < b.name ? -1 : 1)

const SORTED = {
  '': { name: 'risk, then size', compare: byRisk },
  name: { name: 'name', compare: (a: TopicState, b: TopicState) => (a.name < b.name ? -1 : 1) },
  size: { name: 'size', compare: byNumber(({ bytesOnDisks }) => bytesOnDisks) },
  written: { name: 'throughput', compare: byNumber(({ writtenPerSecond }) => writtenPerSecond) },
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
  const choices = Object.entries(SHOWN).map(([value, { name, has }]) => {
    const count = value === '' ? '' : `, ${countText(all.filter(has).length)}`
    return html`<label class="${value === '' || value === 'risk' ? '' : 'wide'}"
      ><input type="radio" name="show" value="${value}" ${value === show && html`checked`} />${name}${count}</label
    >`
  })
  const orders = Object.entries(SORTED).map(
    ([value, { name }]) => html`<option value="${value}" ${value === sort && html`selected`}>${name}</option>`,
  )
  return html`<form class="bar gap" action="/topics" data-live-form>
    <label class="sr" for="q">Filter topics by name</label>
    <input
      class="grow"
      id="q"
      name="q"
      value="${q}"
      type="search"
      placeholder="Name, such as orders or seller.*.stock"
    />
    <fieldset class="seg">
      <legend class="sr">Show</legend>
      ${choices}
    </fieldset>
    <label for="sort" class="wide">Sort by</label
    ><select id="sort" name="sort" class="wide">
      ${orders}
    </select>
    <a class="b" href="/topics/new">Create topic…</a>
  </form>`
}

function renderTable(topics: readonly TopicState[], { history }: PageRequest): Markup {
  if (topics.length === 0)
    return html`<p class="none">No topic matches. The filter matches any part of the name; * is a wildcard.</p>`
  const hasRemote = topics.some((topic) => sumRemoteBytes(topic) !== null)
  return html`<table class="list long gap">
    <thead>
      <tr>
        <th>Topic</th>
        <th class="wide">Risk</th>
        <th class="r wide">Partitions</th>
        <th class="r">${hasRemote ? 'Local' : 'Size'}</th>
        ${hasRemote && html`<th class="r wide">Remote</th>`}
        <th class="r">Throughput</th>
        <th class="wide">1 hour</th>
        <th class="wide">Retention</th>
        <th class="r wide">Groups</th>
      </tr>
    </thead>
    <tbody>
      ${topics.map(
        (topic) =>
          html`<tr>
            <th scope="row">
              <a href="${buildUrl(['topics', topic.name])}">${topic.name}</a
              >${topic.risk !== null && html`<span class="phone">${renderRisk(topic)}</span>`}
            </th>
            <td class="wide">${renderRisk(topic)}</td>
            <td class="r wide">${countText(topic.partitions.length)}</td>
            <td class="r">${formatSize(topic.bytesOnDisks)}</td>
            ${hasRemote && html`<td class="r wide">${formatSize(sumRemoteBytes(topic))}</td>`}
            <td class="r">${formatWritten(topic)}</td>
            <td class="wide">${spark(history.writtenTo(topic.name), topic.risk?.severity === 'problem' ? 'e' : '')}</td>
            <td class="wide">${topic.hasHiddenSettings === true ? HIDDEN : keptText(topic.settings)}</td>
            <td class="r wide">${countText(topic.groups.length)}</td>
          </tr>`,
      )}
    </tbody>
  </table>`
}

function formatSize(bytes: number | null): string {
  return bytes === null ? '' : sizeText(bytes)
}

function renderRisk({ risk }: TopicState): Markup | null {
  return risk === null
    ? null
    : html`<span class="${risk.severity === 'problem' ? 'err' : 'warn'} is">${risk.brief}</span>`
}

function formatWritten({ writtenPerSecond, recordsPerSecond }: TopicState): string {
  if (writtenPerSecond !== null) return speedText(writtenPerSecond)
  return recordsPerSecond === null ? '' : `${countText(Math.round(recordsPerSecond))} records/s`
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

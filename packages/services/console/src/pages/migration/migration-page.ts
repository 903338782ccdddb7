import { pluralize, countText, durationText, html, type Markup } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { type CopyState, migrationState, nextStep, type NodeCopies } from '@millrace/migration'
import { mirrorOrigin, mirrorSource } from '@millrace/settings'
import { searchField } from '../forms.ts'
import { renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { fixText } from '../overview/finding-line.ts'
import { nameLink, type Page, type PageRequest } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'

/** The sort order of mirror states, worst first. */
const ORDER: readonly CopyState['state'][] = ['stopped', 'unknown', 'copying', 'in step', 'promoted']

/** Shows the progress of mirror topics, and the next step of the migration. */
export const migrationPage: Page = {
  path: '/migration',
  menuItem: 'migration',
  show: async (request) => {
    const { snapshot, query } = request
    const topics = [...snapshot.topics.values()].filter(isCopy).map(({ name, partitions, settings }) => {
      const source = mirrorOrigin(settings)?.topic ?? ''
      return { name, source, partitions: partitions.length, isPromoted: mirrorSource(settings) === null }
    })
    const state = migrationState(topics, await queryNodes(request))
    const copies = state.copies.toSorted(
      (one, other) => ORDER.indexOf(one.state) - ORDER.indexOf(other.state) || (one.name < other.name ? -1 : 1),
    )
    const found = copies.filter(nameFilter(query['q'] ?? ''))
    const shown = found.slice(0, parseRowLimit(query))
    const { problems } = state
    const isPartial = [...snapshot.topics.values()].some(({ hasHiddenSettings }) => hasHiddenSettings === true)
    return {
      title: 'Migration',
      main: html`<h1>${renderHeading(copies)}</h1>
        ${isPartial && html`<p class="note gap">This page omits the topics on which you lack describe-configs.</p>`}
        ${problems.map((problem) => html`<p class="gap err is">${problem}</p>`)}
        <p class="gap">${fixText(nextStep(state))}</p>
        ${copies.length > 0 && filterForm(query)} ${shown.length > 0 && table(shown)}
        ${copies.length > 0 && renderFooter('migration', query, { found: found.length, shown: shown.length })}`,
      data: { copies: found, problems },
    }
  },
}

/** Whether the topic is or was a mirror topic. */
export function isCopy({ settings }: Pick<TopicState, 'settings'>): boolean {
  return settings.has('mirror.source') && mirrorOrigin(settings) !== null
}

async function queryNodes({ cluster, snapshot }: PageRequest): Promise<readonly (NodeCopies | null)[]> {
  const { nodes } = cluster
  if (nodes === null) return []
  return Promise.all(
    snapshot.brokers
      .filter(({ isRunning }) => isRunning)
      .map(({ id }) =>
        nodes.get(id, '/migration').then(
          (text) => JSON.parse(text) as NodeCopies,
          () => null,
        ),
      ),
  )
}

function renderHeading(copies: readonly CopyState[]): string {
  if (copies.length === 0) return 'No topic is copied from another cluster.'
  const countIn = (state: CopyState['state']): number => copies.filter((mirror) => mirror.state === state).length
  const [stopped, promoted, inStep] = [countIn('stopped'), countIn('promoted'), countIn('in step')]
  if (stopped > 0) return `${pluralize(stopped, 'copy', 'copies')} of ${countText(copies.length)} stopped.`
  if (promoted === copies.length) return 'All copies are promoted.'
  const unknown = countIn('unknown')
  if (unknown > 0)
    return `The state of ${pluralize(unknown, 'copy', 'copies')} of ${countText(copies.length)} is unknown.`
  const left = copies.length - promoted
  return inStep === left
    ? 'All copies are in step.'
    : `${countText(left - inStep)} of ${countText(left)} copies are not in step yet.`
}

function filterForm({ q = '' }: PageRequest['query']): Markup {
  return html`<form class="bar gap" action="/migration" data-live-form>
    ${searchField('Filter by name', 'Name, such as orders or seller.*.stock', q)}
    <noscript><button>Show</button></noscript>
  </form>`
}

function table(copies: readonly CopyState[]): Markup {
  return dataTable({ style: 'list gap' }, copies, [
    rowHeader('Topic', ({ name }) => nameLink('topics', name)),
    column('Copy of', ({ source }) => source, 'wide'),
    column('State', ({ state, problems: [problem], warnings: [warning] }) => [
      state === 'stopped' ? html`<span class="err is">stopped</span>` : state,
      problem !== undefined && html` <br /><small>${problem}</small>`,
      warning !== undefined && html` <br /><small class="warn is">${warning}</small>`,
    ]),
    column('Offset lag', ({ missing }) => missing !== null && countText(missing), 'r'),
    column('Time lag', ({ behindMs }) => behindMs !== null && behindMs >= 1_000 && durationText(behindMs), 'r wide'),
  ])
}

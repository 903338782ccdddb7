import { countOf, countText, durationText, html, type Markup } from '@millrace/base'
import {
  type LeadersView,
  leadersViews,
  type NodeCopies,
  nodeProblems,
  tellsCopies,
  type TopicState,
} from '@millrace/diagnostics'
import { footOf, matching, rowsIn } from '../lists.ts'
import { addressOf, type Page, type PageRequest } from '../page.ts'

/** A copy of a topic of another cluster. */
interface Copy extends Omit<LeadersView, 'state'> {
  readonly name: string
  readonly source: string
  readonly state: 'promoted' | LeadersView['state']
}

const PROMOTED = { state: 'promoted', missing: null, behindMs: null, problems: [], warnings: [] } as const

/** Worst first. */
const ORDER: readonly Copy['state'][] = ['stopped', 'unknown', 'copying', 'in step', 'promoted']

/** How far the topics are that are copied from another cluster, and what comes next. */
export const migrationPage: Page = {
  path: '/migration',
  place: 'migration',
  show: async (request) => {
    const { snapshot, query } = request
    const topics = [...snapshot.topics.values()].filter(isCopy)
    const nodes = await nodesOf(request)
    const viewOf = leadersViews(nodes)
    const copies = topics
      .map((topic) => copyOf(topic, viewOf(topic.name, topic.partitions.length)))
      .toSorted(
        (one, other) => ORDER.indexOf(one.state) - ORDER.indexOf(other.state) || (one.name < other.name ? -1 : 1),
      )
    const found = copies.filter(matching(query['q'] ?? ''))
    const shown = found.slice(0, rowsIn(query))
    const problems = nodeProblems(nodes)
    return {
      title: 'Migration',
      main: html`<h1>${headingOf(copies)}</h1>
        ${problems.map((problem) => html`<p class="gap err is">${problem}</p>`)} ${nextStep(copies, problems)}
        ${copies.length > 0 && filterForm(query)} ${shown.length > 0 && table(shown)}
        ${copies.length > 0 && footOf('migration', query, { found: found.length, shown: shown.length })}`,
      data: { copies: found, problems },
    }
  },
}

/** Whether the topic copies one of another cluster, or has done so. */
export function isCopy({ settings }: Pick<TopicState, 'settings'>): boolean {
  return settings.has('mirror.source')
}

async function nodesOf({ cluster, snapshot }: PageRequest): Promise<readonly NodeCopies[]> {
  const { nodes } = cluster
  if (nodes === null) return []
  const answers = await Promise.all(
    snapshot.brokers
      .filter(({ isRunning }) => isRunning)
      .map(({ id }) =>
        nodes.get(id, '/migration').then(
          (text) => JSON.parse(text) as NodeCopies,
          () => null,
        ),
      ),
  )
  return answers.filter(tellsCopies)
}

function copyOf({ name, settings }: TopicState, leaders: LeadersView): Copy {
  const source = (settings.get('mirror.source') ?? '').replace(/^[^:]*:/, '')
  return { name, source, ...(settings.get('mirror.promoted') === 'true' ? PROMOTED : leaders) }
}

function headingOf(copies: readonly Copy[]): string {
  if (copies.length === 0) return 'No topic is copied from another cluster.'
  const countIn = (state: Copy['state']): number => copies.filter((one) => one.state === state).length
  const [stopped, promoted, inStep] = [countIn('stopped'), countIn('promoted'), countIn('in step')]
  if (stopped > 0) return `${countOf(stopped, 'copy', 'copies')} of ${countText(copies.length)} stopped.`
  if (promoted === copies.length) return 'All copies are promoted.'
  const unknown = countIn('unknown')
  if (unknown > 0)
    return `The state of ${countOf(unknown, 'copy', 'copies')} of ${countText(copies.length)} is unknown.`
  const left = copies.length - promoted
  return inStep === left
    ? 'All copies are in step.'
    : `${countText(left - inStep)} of ${countText(left)} copies are not in step yet.`
}

function nextStep(copies: readonly Copy[], problems: readonly string[]): Markup | null {
  const open = copies.filter(({ state }) => state !== 'promoted')
  if (copies.length === 0)
    return html`<p class="gap">To begin: <code>millrace migrate plan --from kafka.properties</code></p>`
  if (open.length === 0)
    return html`<p class="gap">To compare them with the source: <code>millrace migrate verify</code></p>`
  if (open.some(({ state }) => state === 'stopped'))
    return html`<p class="gap">
      Delete the copies that have stopped, and begin anew: <code>millrace migrate start</code>
    </p>`
  if (problems.length > 0 || open.some(({ state }) => state !== 'in step')) return null
  return html`<p class="gap">
    Next: move the consumers, give the producers the new address, and then <code>millrace migrate promote</code>
  </p>`
}

function filterForm({ q = '' }: PageRequest['query']): Markup {
  return html`<form class="bar gap" action="/migration" data-live-form>
    <label class="sr" for="q">Filter by name</label>
    <input
      class="grow"
      id="q"
      name="q"
      type="search"
      value="${q}"
      placeholder="Name, such as orders or seller.*.stock"
    />
    <noscript><button>Show</button></noscript>
  </form>`
}

function table(copies: readonly Copy[]): Markup {
  return html`<table class="list gap">
    <thead>
      <tr>
        <th>Topic</th>
        <th class="wide">Copy of</th>
        <th>State</th>
        <th class="r">Missing records</th>
        <th class="r wide">Behind</th>
      </tr>
    </thead>
    <tbody>
      ${copies.map(
        ({ name, source, state, missing, behindMs, problems: [problem], warnings: [warning] }) =>
          html`<tr>
            <th scope="row"><a href="${addressOf(['topics', name])}">${name}</a></th>
            <td class="wide">${source}</td>
            <td>
              ${state === 'stopped' ? html`<span class="err is">stopped</span>` : state}
              ${problem !== undefined && html`<br /><small>${problem}</small>`}
              ${warning !== undefined && html`<br /><small class="warn is">${warning}</small>`}
            </td>
            <td class="r">${missing === null ? '' : countText(missing)}</td>
            <td class="r wide">${behindMs === null || behindMs < 1_000 ? '' : durationText(behindMs)}</td>
          </tr>`,
      )}
    </tbody>
  </table>`
}

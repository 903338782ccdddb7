import { html, type Markup } from '@millrace/base'
import type { TopicState } from '@millrace/findings'
import { countOf, countText } from '../../text/numbers.ts'
import { durationText } from '../../text/times.ts'
import { footOf, matching, rowsIn } from '../lists.ts'
import { addressOf, type Page, type PageRequest } from '../page.ts'

/** What a node says about a partition that it copies from another cluster. */
interface CopyStatus {
  readonly topic: string
  readonly partition: number
  readonly state: 'copying' | 'in step' | 'stopped'
  readonly endOffset: number
  readonly sourceEnd: number | null
  readonly behindMs: number
  readonly problem: string | null
  readonly warning: string | null
}

interface NodeAnswer {
  readonly node: number
  readonly problem: string | null
  readonly copies: readonly CopyStatus[]
}

/** A copy of a topic of another cluster. */
interface Copy {
  readonly name: string
  readonly source: string
  readonly state: 'promoted' | 'unknown' | CopyStatus['state']
  readonly missing: number | null
  readonly behindMs: number
  readonly problem: string | null
  /** What the source removed before it was copied. */
  readonly warning: string | null
}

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
    const byTopic = Map.groupBy(
      nodes.flatMap((node) => node.copies),
      ({ topic }) => topic,
    )
    const copies = topics
      .map((topic) => copyOf(topic, byTopic.get(topic.name)))
      .toSorted(
        (one, other) => ORDER.indexOf(one.state) - ORDER.indexOf(other.state) || (one.name < other.name ? -1 : 1),
      )
    const found = copies.filter(matching(query['q'] ?? ''))
    const shown = found.slice(0, rowsIn(query))
    const problems = nodes.flatMap(({ node, problem }) => (problem === null ? [] : [`Node ${node}: ${problem}`]))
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

async function nodesOf({ cluster, snapshot }: PageRequest): Promise<readonly NodeAnswer[]> {
  const { nodes } = cluster
  if (nodes === null) return []
  const answers = await Promise.all(
    snapshot.brokers
      .filter(({ isRunning }) => isRunning)
      .map(({ id }) =>
        nodes.get(id, '/migration').then(
          (text) => JSON.parse(text) as NodeAnswer,
          () => null,
        ),
      ),
  )
  return answers.filter((answer) => answer !== null)
}

function copyOf({ name, settings, partitions }: TopicState, reported: readonly CopyStatus[] = []): Copy {
  const source = (settings.get('mirror.source') ?? '').replace(/^[^:]*:/, '')
  if (settings.get('mirror.promoted') === 'true')
    return { name, source, state: 'promoted', missing: null, behindMs: 0, problem: null, warning: null }
  // For a moment the former leader of a partition reports it, too. It has less.
  const ordered = reported.toSorted((one, other) => one.endOffset - other.endOffset)
  const own = [...new Map(ordered.map((one) => [one.partition, one])).values()]
  const isWhole = own.length >= partitions.length
  const stopped = own.find(({ state }) => state === 'stopped')
  const failing = stopped ?? own.find(({ problem }) => problem !== null)
  const warned = own.find(({ warning }) => warning !== null)
  const state =
    stopped?.state ?? (!isWhole ? 'unknown' : own.every((one) => one.state === 'in step') ? 'in step' : 'copying')
  const isKnown = isWhole && own.every(({ sourceEnd }) => sourceEnd !== null)
  const missing = own.reduce((sum, one) => sum + Math.max(0, (one.sourceEnd ?? 0) - one.endOffset), 0)
  return {
    name,
    source,
    state,
    missing: isKnown ? missing : null,
    behindMs: Math.max(0, ...own.map((one) => one.behindMs)),
    problem: failing === undefined ? null : `Partition ${failing.partition}: ${failing.problem}`,
    warning: warned === undefined ? null : `Partition ${warned.partition}: ${warned.warning}`,
  }
}

function headingOf(copies: readonly Copy[]): string {
  if (copies.length === 0) return 'No topic is copied from another cluster.'
  const countIn = (state: Copy['state']): number => copies.filter((one) => one.state === state).length
  const [stopped, promoted, inStep] = [countIn('stopped'), countIn('promoted'), countIn('in step')]
  if (stopped > 0) return `${countOf(stopped, 'copy', 'copies')} of ${countText(copies.length)} stopped.`
  if (promoted === copies.length) return 'All copies are promoted.'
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
        ({ name, source, state, missing, behindMs, problem, warning }) =>
          html`<tr>
            <th scope="row"><a href="${addressOf(['topics', name])}">${name}</a></th>
            <td class="wide">${source}</td>
            <td>
              ${state === 'stopped' ? html`<span class="err is">stopped</span>` : state}
              ${problem !== null && html`<br /><small>${problem}</small>`}
              ${warning !== null && html`<br /><small class="warn is">${warning}</small>`}
            </td>
            <td class="r">${missing === null ? '' : countText(missing)}</td>
            <td class="r wide">${behindMs < 1_000 ? '' : durationText(behindMs)}</td>
          </tr>`,
      )}
    </tbody>
  </table>`
}

import { pluralize, countText, durationText, html, listText, type Markup, sizeText, timeText } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { type BrokerLoad, drainWarnings, type PlannedMove } from '@millrace/operations'
import { buildUrl, nameLink, type PageRequest } from '../../page.ts'
import { column, dataTable, rowHeader } from '../../tables.ts'
import type { ProposedPlan, Planning, Purpose } from './plans.ts'

const MB = 1e6
const LIMITS = [10, 50, 100, 200, 500]
const DEFAULT_LIMIT = 50
const MAX_ROWS = 20

/** The throttle selected in the URL, in bytes per second per broker. */
export function parseThrottle({ limit }: PageRequest['query']): number {
  return (LIMITS.find((choice) => String(choice) === limit) ?? DEFAULT_LIMIT) * MB
}

/** Renders a reassignment plan and the button that starts it. */
export function planPane(purpose: Purpose, planning: Planning, request: PageRequest): Markup {
  const title = purpose.kind === 'balance' ? 'Balance the cluster' : `Drain broker ${purpose.broker}`
  return html`<section class="gap" aria-labelledby="plan-title" id="plan">
    <h2 id="plan-title">${title}</h2>
    ${renderBody(purpose, planning, request)}
  </section>`
}

function renderBody(purpose: Purpose, planning: Planning, request: PageRequest): Markup {
  const close = html`<a class="b" href="${planUrl(purpose)}" data-close>Close</a>`
  if (planning.state === 'working')
    return html`<p role="status">Computing the plan. This page updates automatically.</p>
      <p class="bar foot">${close}</p>`
  if (planning.state === 'refused')
    return html`<p class="note">${planning.message} ${planning.fix !== null && planning.fix}</p>
      <p class="bar foot">${close}</p>`
  const { made } = planning
  if (made.plan.moves.length === 0 && purpose.kind === 'balance')
    return html`<p>${balancedText(made, request.snapshot)}</p>
      <p class="bar foot">${close}</p>`
  const warnings = purpose.kind === 'drain' ? drainWarnings(made.view, made.plan) : []
  return html`<p>${describeEffect(made, parseThrottle(request.query))}</p>
    ${warnings.map((text) => html`<p class="note">${text}</p>`)} ${loadTable(made)} ${movesTable(made.plan.moves)}
    ${renderForm(made, request)}`
}

/**
 * Says what a plan without moves means. It does not move replicas to brokers that cannot take them, nor elect leaders.
 */
export function balancedText({ view: { brokers, topics } }: ProposedPlan, snapshot: ClusterSnapshot): string {
  const isDown = (id: number): boolean => snapshot.brokers.some((broker) => broker.id === id && !broker.isRunning)
  const misled = topics
    .flatMap(({ partitions }) => partitions)
    .filter(({ leader, replicas }) => leader !== replicas[0]).length
  const exceptions = [
    ...brokers.flatMap(({ id, isRunning, isOpen }) => {
      if (!isRunning || isDown(id)) return `broker ${id} is down`
      return isOpen ? [] : `broker ${id} takes no new partitions`
    }),
    ...(misled > 0 ? [`${pluralize(misled, 'partition is', 'partitions are')} not led by the preferred broker`] : []),
  ]
  if (exceptions.length === 0) return 'Replicas, leaders and data are balanced.'
  return `There is nothing to reassign now, but ${listText(exceptions)}.`
}

/** The summary: how many partitions and bytes are copied, and how long that takes. */
export function describeEffect(
  { plan: { moves, copiedBytes }, purpose, afterwards }: ProposedPlan,
  bytesPerSecond: number,
): string {
  const copied = moves.filter(isCopied)
  const led = moves.length - copied.length
  const unknown = copied.filter(({ bytes }) => bytes === null).length
  const parts = [
    copied.length > 0 &&
      `${pluralize(copied.length, 'partition')} ${copied.length === 1 ? 'moves' : 'move'}, ${sizeText(copiedBytes)} to copy. At ${bytesPerSecond / MB} MB/s per broker, that takes at least ${durationText(1_000 * Math.max(1, busiestBytes(moves) / bytesPerSecond))}.`,
    unknown > 0 && `The size of ${pluralize(unknown, 'partition')} is unknown and not counted.`,
    led > 0 && `${pluralize(led, 'partition')} only ${led === 1 ? 'gets' : 'get'} another preferred leader.`,
    purpose.kind === 'drain' && `Broker ${purpose.broker} will be cordoned. ${afterwards}`,
  ]
  return parts.filter((part) => part !== false).join(' ')
}

function isCopied({ replicas, to }: PlannedMove): boolean {
  return to.some((id) => !replicas.includes(id))
}

/** Returns the largest number of bytes that any one broker must send or receive. */
function busiestBytes(moves: readonly PlannedMove[]): number {
  const sent = new Map<number, number>()
  const received = new Map<number, number>()
  const add = (to: Map<number, number>, id: number, bytes: number): void => void to.set(id, (to.get(id) ?? 0) + bytes)
  for (const { replicas, to, bytes } of moves)
    for (const id of to) {
      if (replicas.includes(id)) continue
      add(received, id, bytes ?? 0)
      add(sent, replicas[0] ?? -1, bytes ?? 0)
    }
  return [...sent.values(), ...received.values()].reduce((max, bytes) => Math.max(max, bytes), 0)
}

function loadTable({ plan: { before, after } }: ProposedPlan): Markup {
  const rows = after.slice(0, 100).map((next, at) => ({ now: before[at] as BrokerLoad, next }))
  const change = (now: number, then: number, text: (value: number) => string): Markup | string =>
    text(now) === text(then) ? text(now) : html`${text(now)} → <b>${text(then)}</b>`
  return dataTable({ style: 'gap' }, rows, [
    rowHeader('Broker', ({ next }) => next.id),
    column('Replicas', ({ now, next }) => change(now.replicas, next.replicas, countText), 'r'),
    column('Preferred leaders', ({ now, next }) => change(now.leaders, next.leaders, countText), 'r'),
    column('Data', ({ now, next }) => change(now.bytes, next.bytes, sizeText), 'r'),
  ])
}

function movesTable(moves: readonly PlannedMove[]): Markup {
  const copied = moves.filter(isCopied).toSorted((a, b) => b.copiedBytes - a.copiedBytes)
  if (copied.length === 0) return html``
  const note = copied.length > MAX_ROWS && `the largest ${MAX_ROWS} of ${countText(copied.length)}`
  return dataTable({ style: 'gap', caption: 'Partitions to copy', note }, copied.slice(0, MAX_ROWS), [
    rowHeader('Partition', ({ topic, partition }) => html`${nameLink('topics', topic)} ${partition}`),
    column('From broker', ({ replicas, to }) => replicas.filter((id) => !to.includes(id)).join(', ')),
    column('To broker', ({ replicas, to }) => to.filter((id) => !replicas.includes(id)).join(', ')),
    column('To copy', ({ bytes, copiedBytes }) => (bytes === null ? 'unknown' : sizeText(copiedBytes)), 'r'),
  ])
}

function renderForm(made: ProposedPlan, { query, visitor }: PageRequest): Markup {
  const { purpose, id, madeMs, view } = made
  const limit = parseThrottle(query) / MB
  const command = `millrace cluster ${purpose.kind === 'balance' ? 'balance' : `drain ${purpose.broker}`} --throttle ${limit}MB`
  const blocker = !visitor.mayChange
    ? 'This console is read-only. Use the command.'
    : view.moving.length > 0
      ? `${pluralize(view.moving.length, 'partition')} ${view.moving.length === 1 ? 'is' : 'are'} already being reassigned. Wait until that completes, or cancel it.`
      : null
  return html`<form action="${planUrl(purpose)}" data-live-form class="bar gap">
      <input type="hidden" name="change" value="${purpose.kind}" />
      <label for="limit">Throttle per broker</label>
      <select id="limit" name="limit">
        ${LIMITS.map((choice) => html`<option value="${choice}" ${choice === limit && html`selected`}>${choice} MB/s</option>`)}
      </select>
      <noscript><button>Show</button></noscript>
    </form>
    <pre class="box gap">${command}</pre>
    ${blocker !== null && html`<p class="note gap" id="why">${blocker}</p>`}
    <form method="post" action="${planUrl(purpose)}/${purpose.kind}" class="bar gap">
      <input type="hidden" name="plan" value="${id}" />
      <input type="hidden" name="limit" value="${limit}" />
      <button class="go" ${blocker !== null && html`disabled aria-describedby="why"`}>
        ${purpose.kind === 'balance' ? 'Start balancing' : `Drain broker ${purpose.broker}`}
      </button>
      <button type="button" data-copy="${command}">Copy as command</button>
      <a class="b" href="${planUrl(purpose)}" data-close>Close</a>
      <span class="soft">Planned at ${timeText(madeMs)} UTC</span>
    </form>`
}

/** The page on which a plan is shown. */
function planUrl(purpose: Purpose): string {
  return purpose.kind === 'balance' ? '/brokers' : buildUrl(['brokers', String(purpose.broker)])
}

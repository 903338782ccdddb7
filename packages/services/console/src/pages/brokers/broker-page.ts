import { formatAddress, countText, html, type Markup, sizeText, speedText } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { BrokerState, ClusterSnapshot, DirectoryState, TopicState } from '@millrace/diagnostics'
import { parseList } from '@millrace/settings'
import { shareBar } from '../../charts/share-bar.ts'
import { fixText } from '../overview/finding-line.ts'
import { diskChart } from '../overview/charts.ts'
import { buildUrl, nameLink, type Page, PageError, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable, emptySection, factList, rowHeader } from '../tables.ts'
import { phaseChart, trafficTable, visibleActivity } from './activity.ts'
import { budgetsTable } from './budgets.ts'
import { fullText, growthText } from './broker-table.ts'
import { needsCluster } from './brokers-page.ts'
import { integrityFacts } from './integrity.ts'
import { jobOf } from './moves/move-changes.ts'
import { planPane } from './moves/plan-pane.ts'
import { planFor } from './moves/plans.ts'

const MAX_PARTITIONS = 20
const ANSWER_MS = 1_000
const WORKING_MS = 2_000

/** The page for one broker, with its latency, traffic, replicas and disks, and a form to drain the broker. */
export const brokerPage: Page = {
  path: '/brokers/:broker',
  menuItem: 'brokers',
  show: async (request) => {
    await needsCluster(request)
    const { params, snapshot, visitor, query } = request
    const broker = snapshot.brokers.find(({ id }) => String(id) === params['broker'])
    if (broker === undefined)
      throw new PageError(
        404,
        `There is no broker ${params['broker']}.`,
        'The list of brokers has those that are registered.',
      )
    const purpose = { kind: 'drain', broker: broker.id } as const
    const [settings, planning, integrity] = await Promise.all([
      broker.isRunning ? readSettings(visitor.client, broker.id) : NO_SETTINGS,
      query['change'] === 'drain' ? planFor(request, purpose) : null,
      broker.isRunning
        ? visitor.client.admin.integrity.describe(broker.id, { timeoutMs: ANSWER_MS }).catch(() => null)
        : null,
    ])
    const partitions = largestOn(snapshot, broker.id)
    const activity = visibleActivity(broker.id, request)
    return {
      title: `Broker ${broker.id}`,
      path: html`<a href="/brokers">Brokers</a> / ${broker.id}`,
      main: html`<section class="say">
          ${renderHeading(broker, request)}
          ${settings.isCordoned && html`<p>It is cordoned after a drain, and receives no new partitions.</p>`}
          ${renderBar(broker, settings, request)}
        </section>
        ${planning !== null && planPane(purpose, planning, request)}
        <div class="cols">
          <section>${phaseChart(broker.id, request)}</section>
          <section>${trafficTable(activity)}</section>
          <section>${renderFacts(broker, settings, request)}</section>
          <section>${diskChart([broker], request)}</section>
          <section>${directoriesTable(broker.directories)}</section>
          <section>${partitionsTable(partitions, broker.id)}</section>
          ${integrity !== null && html`<section>${integrityFacts(integrity)}</section>`}
          ${activity?.budgets !== undefined && html`<section>${budgetsTable(activity.budgets)}</section>`}
        </div>`,
      data: {
        ...broker,
        ...settings,
        activity,
        integrity,
        largest: partitions,
        plan: planning?.state === 'made' ? planning.made.plan : null,
      },
      ...(planning?.state === 'working' ? { refreshMs: WORKING_MS } : {}),
    } satisfies PageView
  },
}

interface BrokerSettings {
  readonly version: string | null
  /** Whether the broker is excluded from new partition assignments. */
  readonly isCordoned: boolean
}

const NO_SETTINGS: BrokerSettings = { version: null, isCordoned: false }

/** Reads the settings that only the broker itself can report. */
async function readSettings({ admin }: Client, id: number): Promise<BrokerSettings> {
  const settings = await admin.brokerConfigs(id, { timeoutMs: ANSWER_MS }).catch(() => [])
  const valueOf = (name: string): string | null => settings.find((setting) => setting.name === name)?.value ?? null
  return {
    version: valueOf('millrace.version'),
    isCordoned: parseList(valueOf('cordoned.log.dirs') ?? '').includes('*'),
  }
}

/**
 * Renders the broker's worst problem as the heading. If none was found, the heading says whether the broker is running.
 */
function renderHeading({ id, isRunning }: BrokerState, { snapshot, problem }: PageRequest): Markup {
  if (problem !== null) return html`<h1>The state of broker ${id} is unknown.</h1>`
  const finding = snapshot.findings.find(({ subject }) => subject?.type === 'broker' && subject.name === String(id))
  if (finding === undefined) return html`<h1>Broker ${id} ${isRunning ? 'is running' : 'is down'}.</h1>`
  const [first = '', ...details] = finding.message.split(/(?<=\.) /)
  return html`<h1>${first}</h1>
    <p>${details.join(' ')} ${finding.fix !== null && fixText(finding.fix)}</p>`
}

function renderBar({ id }: BrokerState, { isCordoned }: BrokerSettings, { visitor, cluster }: PageRequest): Markup {
  const job = jobOf(cluster)
  if (job !== null && job.endedMs === null)
    return html`<p class="bar"><a class="b" href="/brokers">Reassignment in progress</a></p>`
  return html`<div class="bar">
    <a class="b" href="${buildUrl(['brokers', String(id)], { change: 'drain' })}">Drain…</a>
    ${
      isCordoned &&
      html`<form method="post" action="${buildUrl(['brokers', String(id), 'open'])}">
        <button ${!visitor.mayChange && html`disabled`} title="millrace cluster drain ${id} --cancel">Uncordon</button>
      </form>`
    }
  </div>`
}

function renderFacts(broker: BrokerState, { version }: BrokerSettings, { snapshot, nowMs }: PageRequest): Markup {
  const { id, host, port, rack, leaders, replicas, replicasBehind, writtenPerSecond, readPerSecond } = broker
  const facts: readonly (readonly [string, Markup | string | null])[] = [
    ['Address', formatAddress({ host, port })],
    ['Rack', rack],
    ['Version', version],
    ['Role', id === snapshot.controller ? 'broker and active controller' : null],
    ['Leaders', countText(leaders)],
    ['Replicas', countText(replicas)],
    ['Out-of-sync replicas', countText(replicasBehind)],
    ['Bytes in', writtenPerSecond === null ? null : speedText(writtenPerSecond)],
    ['Bytes out', readPerSecond === null ? null : speedText(readPerSecond)],
    ['Disk growth', growthText(broker)],
    ['Disk full', fullText(broker, nowMs)],
  ]
  const known = facts.filter(([, value]) => value !== null && value !== '')
  return html`<h2>Details</h2>
    ${factList(known)}`
}

function directoriesTable(directories: readonly DirectoryState[]): Markup {
  if (directories.length === 0) return emptySection('Log directories', 'The broker does not report them.')
  return dataTable({ caption: 'Log directories' }, directories, [
    rowHeader('Path', ({ path }) => html`<code>${path}</code>`),
    column('Used', ({ usedBytes, totalBytes, error }) => {
      if (error !== null) return html`<span class="err is">${error}</span>`
      if (usedBytes === null || totalBytes === null) return null
      return html`${shareBar(usedBytes / totalBytes)}${sizeText(usedBytes)} of ${sizeText(totalBytes)}`
    }),
    column('Free', ({ freeBytes }) => freeBytes !== null && sizeText(freeBytes), 'r'),
  ])
}

interface Stored {
  readonly topic: string
  readonly partition: number
  readonly bytes: number | null
  readonly isLed: boolean
}

/** Returns the partitions that use the most disk space on a broker. */
function largestOn({ topics }: ClusterSnapshot, broker: number): readonly Stored[] {
  const storedOf = ({ name, partitions }: TopicState): readonly Stored[] =>
    partitions
      .filter(({ replicas }) => replicas.includes(broker))
      .map(({ partition, bytes, leader }) => ({ topic: name, partition, bytes, isLed: leader === broker }))
  return [...topics.values()]
    .flatMap(storedOf)
    .toSorted((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0))
    .slice(0, MAX_PARTITIONS)
}

function partitionsTable(partitions: readonly Stored[], broker: number): Markup {
  if (partitions.length === 0) return emptySection('Partitions', `Broker ${broker} stores none.`)
  return dataTable({ caption: 'Largest partitions' }, partitions, [
    rowHeader('Partition', ({ topic, partition }) => html`${nameLink('topics', topic)} ${partition}`),
    column('Role', ({ isLed }) => (isLed ? 'leader' : 'follower')),
    column('Size', ({ bytes }) => (bytes === null ? 'unknown' : sizeText(bytes)), 'r'),
  ])
}

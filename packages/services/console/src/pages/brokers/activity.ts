import {
  type BrokerActivity,
  durationText,
  html,
  type Markup,
  type MarkupPart,
  PRODUCE_PHASES,
  speedText,
} from '@millrace/base'
import { type ChartLine, lineChart } from '../../charts/line-chart.ts'
import { numberScale } from '../../charts/scales.ts'
import { historyWindow } from '../../charts/time-ticks.ts'
import { joined, lastPoint, maxValue } from '../overview/charts.ts'
import { nameLink, type PageRequest } from '../page.ts'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'

const MAX_ROWS = 20

/** The part of a broker's recent activity that its page shows. */
type ShownActivity = Pick<BrokerActivity, 'spanMs' | 'phases' | 'traffic' | 'budgets'>

/**
 * Returns a broker's recent activity, limited to the topics that the user may see. Returns null if the broker does not
 * report its activity.
 */
export function visibleActivity(broker: number, { history, snapshot }: PageRequest): ShownActivity | null {
  const activity = history.activity(broker)
  if (activity === null) return null
  const traffic = activity.traffic
    .filter(({ topic }) => snapshot.topics.has(topic))
    .toSorted((a, b) => b.bytesIn + b.bytesOut - a.bytesIn - a.bytesOut)
  return {
    spanMs: activity.spanMs,
    phases: activity.phases,
    traffic: traffic.slice(0, MAX_ROWS),
    budgets: activity.budgets,
  }
}

/** Charts the mean latency of each phase of a produce request, and highlights the phase that is currently slowest. */
export function phaseChart(broker: number, { history, snapshot }: PageRequest): Markup {
  const nowMs = snapshot.takenMs
  const phases = PRODUCE_PHASES.map((phase) => ({ phase, series: history.produceMs(broker, phase) })).filter(
    ({ series }) => maxValue(series) > 0,
  )
  if (phases.length === 0)
    return html`<h2>Write latency</h2>
      <p class="none">Broker ${broker} has reported no writes yet.</p>`
  const peak = Math.max(...phases.map(({ series }) => maxValue(series)))
  const longestMs = Math.max(...phases.map(({ series }) => lastPoint(series)?.value ?? 0))
  const lines = phases.map(({ phase, series }): ChartLine => {
    const ms = lastPoint(series)?.value ?? 0
    const text = `${phase.replace('_', ' ')} ${ms.toFixed(ms < 10 ? 1 : 0)}`
    return { series: joined(series), text, tone: ms === longestMs ? 'a' : '' }
  })
  const past = historyWindow(
    lines.map(({ series }) => series),
    nowMs,
  )
  const says = `Write latency by phase in milliseconds: ${lines.map(({ text }) => text).join(', ')}`
  return html`<h2>Write latency <small>mean ms by phase, ${past.text}</small></h2>
    ${lineChart({ says, fromMs: past.fromMs, toMs: nowMs, nowMs, scale: numberScale(peak), lines })}`
}

export function trafficTable(activity: ShownActivity | null): Markup {
  if (activity === null || activity.traffic.length === 0)
    return emptySection(
      'Traffic by client and topic',
      activity === null ? 'The broker does not report it.' : 'There is none at the moment.',
    )
  const { spanMs, traffic } = activity
  const rate = (bytes: number): MarkupPart => bytes > 0 && speedText((1000 * bytes) / spanMs)
  return dataTable({ caption: 'Traffic by client and topic', note: `last ${durationText(spanMs)}` }, traffic, [
    rowHeader('Client', ({ clientId }) => clientId || '(no id)'),
    column('User', ({ user }) => user),
    column('Topic', ({ topic }) => nameLink('topics', topic)),
    column('In', ({ bytesIn }) => rate(bytesIn), 'r'),
    column('Out', ({ bytesOut }) => rate(bytesOut), 'r'),
  ])
}

import { html, type Markup, momentText, speedText } from '@millrace/base'
import type { BrokerState, Series } from '@millrace/diagnostics'
import { type ChartLine, lineChart, type Mark } from '../../charts/line-chart.ts'
import { byteScale, SHARE_SCALE } from '../../charts/scales.ts'
import { shareText } from '../../charts/share-bar.ts'
import { historyWindow } from '../../charts/time-ticks.ts'
import type { PageRequest } from '../page.ts'

const HOUR_MS = 3_600_000
const FORECAST_MS = 24 * HOUR_MS
/** Samples further apart than this leave a gap in the chart. An idle console samples once a minute. */
const READ_MS = 120_000
/** The most lines that remain distinguishable in one chart. */
const MAX_LINES = 4

/** Charts the bytes produced and consumed in the last hour. */
export function throughput({ history: { written, read }, snapshot }: PageRequest, marks: readonly Mark[]): Markup {
  const nowMs = snapshot.takenMs
  const scale = byteScale(Math.max(maxValue(written), maxValue(read)))
  const lines = [
    { name: 'out', series: read, tone: '' },
    { name: 'in', series: written, tone: 'a' },
  ] as const
  const shown = lines.flatMap(({ name, series, tone }) => {
    const last = lastPoint(series)
    if (last === null) return []
    const text = `${name} ${nowMs - last.atMs > READ_MS ? 'unknown' : speedText(last.value)}`
    return [{ series: joined(series), tone, text }]
  })
  if (shown.length === 0)
    return html`<h2>Throughput</h2>
      <p class="none">${unknown('This cluster has not reported any throughput yet.')}</p>`
  const past = historyWindow([read, written], nowMs)
  const span = { fromMs: past.fromMs, toMs: nowMs }
  const says = `Throughput of the ${past.text}, now: ${shown.map(({ text }) => text).join(', ')}`
  return html`<h2>Throughput <small>${scale.unit}/s, ${past.text}</small></h2>
    ${lineChart({ says, ...span, nowMs, scale, lines: shown, marks: marks.filter(({ atMs }) => atMs > span.fromMs && atMs <= span.toMs) })}`
}

/** Charts the fullest disks. Adds a one-day forecast if their growth rate is known. */
export function diskChart(brokers: readonly BrokerState[], { history, snapshot }: PageRequest): Markup {
  const nowMs = snapshot.takenMs
  const toMs = nowMs + FORECAST_MS
  const known = brokers.filter(({ usedBytes, totalBytes }) => usedBytes !== null && totalBytes !== null)
  if (known.length === 0)
    return html`<h2>Disk usage</h2>
      <p class="none">${unknown('This cluster does not report disk usage.')}</p>`
  const shown = known.toSorted((a, b) => urgencyOf(a) - urgencyOf(b) || usedRatio(b) - usedRatio(a)).slice(0, MAX_LINES)
  const lines = shown.map((broker) => diskLine(broker, history.diskUsage(broker.id), { nowMs, toMs }))
  const which = shown.length < known.length ? `the fullest ${shown.length} of ${known.length} brokers, ` : ''
  const past = historyWindow(
    lines.map(({ series }) => series),
    nowMs,
  )
  const hasForecast = shown.some(({ growthBytesPerHour }) => growthBytesPerHour !== null)
  const span = hasForecast
    ? { fromMs: nowMs - HOUR_MS, toMs, marks: [{ atMs: nowMs, text: null }] }
    : { fromMs: past.fromMs, toMs: nowMs }
  return html`<h2>Disk usage <small>${which}${hasForecast ? 'with a 24-hour forecast' : past.text}</small></h2>
    ${lineChart({
      says: `Disk usage: ${lines.map(({ text }) => `broker ${text}`).join(', ')}`,
      ...span,
      nowMs,
      scale: SHARE_SCALE,
      lines,
    })}`
}

interface Times {
  readonly nowMs: number
  readonly toMs: number
}

function diskLine(broker: BrokerState, used: Series, { nowMs, toMs }: Times): ChartLine {
  const { id, totalBytes, fullAtMs, growthBytesPerHour } = broker
  const total = totalBytes ?? 1
  const share = usedRatio(broker)
  const isFull = fullAtMs !== null && fullAtMs <= toMs
  const growth = growthBytesPerHour === null ? null : growthBytesPerHour / total
  // If there is no history of disk usage yet, chart only the current value.
  const values = used.values.length === 0 ? [share] : Array.from(used.values, (bytes) => bytes / total)
  return {
    series: used.values.length === 0 ? { startMs: nowMs, stepMs: 1, values } : { ...used, values },
    text: isFull ? `${id} full ${momentText(fullAtMs, nowMs)}` : `${id} at ${shareText(share)}`,
    tone: isFull ? 'e' : '',
    forecast: growth === null ? null : buildForecast(share, growth, { nowMs, toMs }),
  }
}

/** Returns the end of the forecast line, which stops early if the disk fills up. */
function buildForecast(share: number, growth: number, { nowMs, toMs }: Times): NonNullable<ChartLine['forecast']> {
  const fullMs = growth > 0 ? nowMs + ((1 - share) / growth) * HOUR_MS : Infinity
  if (fullMs <= toMs) return { atMs: fullMs, value: 1 }
  return { atMs: toMs, value: Math.max(0, share + (growth * (toMs - nowMs)) / HOUR_MS) }
}

function unknown(text: string): Markup {
  return html`${text} <a href="/brokers#gaps">Why?</a>`
}

function usedRatio({ usedBytes, totalBytes }: BrokerState): number {
  return (usedBytes ?? 0) / (totalBytes ?? 1)
}

function urgencyOf({ fullAtMs }: BrokerState): number {
  return fullAtMs ?? Number.MAX_SAFE_INTEGER
}

export function maxValue({ values }: Series): number {
  return Array.from(values).reduce((max, value) => (value > max ? value : max), 0)
}

export function lastPoint({
  startMs,
  stepMs,
  values,
}: Series): { readonly atMs: number; readonly value: number } | null {
  const at = Array.from(values).findLastIndex((value) => !Number.isNaN(value))
  return at < 0 ? null : { atMs: startMs + at * stepMs, value: values[at] as number }
}

/**
 * Fills short gaps in a series of rates, because isolated points would draw no line. Each rate applies to the whole
 * interval since the previous sample.
 */
export function joined(series: Series): Series {
  const values = Array.from(series.values)
  let before = -Infinity
  for (const [at, value] of values.entries()) {
    if (Number.isNaN(value)) continue
    if ((at - before) * series.stepMs <= READ_MS) values.fill(value, before + 1, at)
    before = at
  }
  return { ...series, values }
}

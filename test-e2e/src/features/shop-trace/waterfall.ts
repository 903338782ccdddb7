import { hrTimeToMilliseconds } from '@opentelemetry/core'
import type { ReadableSpan } from '@opentelemetry/sdk-trace'

/** A span in the tree of its trace. */
export interface SpanRow {
  readonly depth: number
  /** The span's name, including its consumer group if it has one. */
  readonly name: string
  /** The start time, relative to the start of the trace. */
  readonly startMs: number
  readonly durationMs: number
  readonly error: string | null
}

/** Orders the spans depth-first, with siblings by start time. */
export function waterfall(spans: readonly ReadableSpan[]): SpanRow[] {
  const start = (span: ReadableSpan): number => hrTimeToMilliseconds(span.startTime)
  const firstMs = Math.min(...spans.map(start))
  const sorted = spans.toSorted((a, b) => start(a) - start(b))
  const children = Map.groupBy(sorted, (span) => span.parentSpanContext?.spanId)
  const rowsBelow = (parent: string | undefined, depth: number): SpanRow[] =>
    (children.get(parent) ?? []).flatMap((span) => {
      const group = span.attributes['messaging.consumer.group.name']
      const name = typeof group === 'string' ? `${span.name} (${group})` : span.name
      const times = { startMs: start(span) - firstMs, durationMs: hrTimeToMilliseconds(span.duration) }
      const row = { depth, name, ...times, error: span.status.message ?? null }
      return [row, ...rowsBelow(span.spanContext().spanId, depth + 1)]
    })
  return rowsBelow(undefined, 0)
}

const WIDTH = 860
const BARS = { left: 400, width: 390 }
const ROW = 22
const STYLE = `text { font: 13px system-ui, sans-serif; fill: #24292f }
.small { font-size: 11px }
line { stroke: #8c959f; stroke-opacity: 0.3 }
rect { fill: #8c959f }
.send { fill: #218bff }
.process { fill: #2da44e }
.failed { fill: #e5534b }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } }`

/** Draws the spans as an SVG waterfall chart. */
export function drawWaterfall(rows: readonly SpanRow[]): string {
  const totalMs = Math.max(...rows.map(({ startMs, durationMs }) => startMs + durationMs))
  const height = (rows.length + 1) * ROW + 8
  const x = (ms: number): number => Math.round(BARS.left + (BARS.width * ms) / totalMs)
  const tickMs = 100 * Math.ceil(totalMs / 600)
  const ticks = Array.from({ length: Math.floor(totalMs / tickMs) + 1 }, (_, at) => at * tickMs).flatMap((ms) => [
    `<line x1="${x(ms)}" x2="${x(ms)}" y1="20" y2="${height}"/>`,
    `<text class="small" x="${x(ms)}" y="14" text-anchor="middle">${ms} ms</text>`,
  ])
  const bars = rows.flatMap(({ depth, name, startMs, durationMs, error }, at) => {
    const y = (at + 2) * ROW - 4
    const width = Math.max(3, x(startMs + durationMs) - x(startMs))
    const kind = error === null ? name.split(' ')[0] : 'failed'
    return [
      `<text x="${8 + 14 * depth}" y="${y}">${name}</text>`,
      `<rect class="${kind}" x="${x(startMs)}" y="${y - 11}" width="${width}" height="14" rx="1"/>`,
      `<text class="small" x="${x(startMs) + width + 5}" y="${y}">${error ?? `${durationMs.toFixed(1)} ms`}</text>`,
    ]
  })
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">
<title>The trace of one order of the shop</title>
<style>
${STYLE}
</style>
${[...ticks, ...bars].join('\n')}
</svg>
`
}

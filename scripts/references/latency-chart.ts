import { formatNumber, type Result } from '../../test-e2e/src/harness/report/result.ts'

const [LEFT, RIGHT, TOP, BOTTOM] = [70, 680, 48, 170]
const TITLE = "A producer's highest latency while one of three nodes pauses half of the time"
/** The background is transparent, and the colours are legible on both light and dark pages. */
const STYLE = `text { font: 13px system-ui, sans-serif; fill: currentColor }
polyline { fill: none; stroke: currentColor; stroke-width: 2.5; stroke-linejoin: round }
polygon, rect { fill: currentColor; opacity: 0.15 }`

/** Draws a line for each column of a result whose rows are seconds, as SVG. A band shows the range of the rounds. */
export function latencyChart(result: Result | undefined): string {
  const shapes = result === undefined ? [label(LEFT, 100, 'This release has not been measured yet.')] : plot(result)
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" width="760" height="214" viewBox="0 0 760 214" color="#768390" role="img">',
    `<title>${TITLE}</title><style>${STYLE}</style>`,
    `<text x="${LEFT}" y="16" style="font-weight: 600">${TITLE}</text>`,
    ...shapes,
    '</svg>\n',
  ].join('\n')
}

function plot({ figures, version, others = [] }: Result): string[] {
  const seconds = [...new Set(figures.map(({ row }) => Number(row)))]
  const [first, last] = [Math.min(...seconds), Math.max(...seconds)]
  const maxMs = 500 * Math.ceil(Math.max(...figures.map(({ value, spread }) => spread?.[1] ?? value)) / 500)
  const x = (second: number | string): number =>
    Math.round(LEFT + ((RIGHT - LEFT) * (Number(second) - first)) / (last - first))
  const y = (ms: number): number => Math.round(BOTTOM - ((BOTTOM - TOP) * ms) / maxMs)
  const lines = [...Map.groupBy(figures, ({ column }) => column)].toReversed().map(([system, points]) => {
    const edge = (at: 0 | 1): string[] =>
      points.map(({ row, value, spread }) => `${x(row)},${y(spread?.[at] ?? value)}`)
    return `<g color="${system === 'Millrace' ? '#2da44e' : '#c9762b'}">
<polygon points="${[...edge(0), ...edge(1).toReversed()].join(' ')}"/>
<polyline points="${points.map(({ row, value }) => `${x(row)},${y(value)}`).join(' ')}"/>
${label(RIGHT + 8, y(points.at(-1)?.value ?? 0) + 4, system)}</g>`
  })
  const gridLine = (ms: number): string =>
    `<rect x="${LEFT}" y="${y(ms)}" width="${RIGHT - LEFT}" height="1"/>${label(LEFT - 8, y(ms) + 4, `${formatNumber(ms)} ms`, 'end')}`
  return [
    ...[0, maxMs / 2, maxMs].map(gridLine),
    ...seconds
      .filter((second) => second % 10 === 0)
      .map((second) => label(x(second), BOTTOM + 17, `${second} s`, 'middle')),
    `<rect x="${x(0)}" y="28" width="2" height="${BOTTOM - 28}"/>${label(x(0) + 8, 40, 'The pauses begin, and do not stop')}`,
    ...lines,
    label(LEFT, 208, `Millrace ${version} and ${others.join()}: the median and range of ${figures[0]?.rounds} rounds`),
  ]
}

function label(x: number, y: number, text: string, anchor = 'start'): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${text}</text>`
}

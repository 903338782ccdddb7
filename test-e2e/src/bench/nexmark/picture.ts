import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import { type Comparison, TITLES } from './report.ts'

const WIDTH = 860
const NAME_WIDTH = 260
const BAR_WIDTH = 540
const BAR_HEIGHT = 11
const ROW_HEIGHT = 34
const TITLE_HEIGHT = 56

/** Draws two bars for each query, as SVG. */
export function picture(comparisons: readonly Comparison[]): string {
  const height = TITLE_HEIGHT + comparisons.length * ROW_HEIGHT
  const values = comparisons.flatMap(({ millrace, kafkaStreams }) => [
    millrace.eventsPerCore,
    kafkaStreams?.eventsPerCore ?? 0,
  ])
  const scale = BAR_WIDTH / Math.max(...values)
  const bar = (value: number, top: number, color: string): string => {
    const width = Math.max(1, value * scale)
    const label = `${Math.round(value / 1000)} k`
    return `<rect class="${color}" x="${NAME_WIDTH}" y="${top}" width="${width.toFixed(1)}" height="${BAR_HEIGHT}" rx="2"/><text class="small" x="${(NAME_WIDTH + width + 6).toFixed(1)}" y="${top + 10}">${label}</text>`
  }
  const rows = comparisons.map(({ query, millrace, kafkaStreams }, at) => {
    const top = TITLE_HEIGHT + at * ROW_HEIGHT
    const theirs = kafkaStreams === null ? '' : bar(kafkaStreams.eventsPerCore, top + BAR_HEIGHT + 2, 'bar')
    return `<text x="${NAME_WIDTH - 10}" y="${top + 16}" text-anchor="end">${query}: ${TITLES[query]}</text>${bar(millrace.eventsPerCore, top, 'bar own')}${theirs}`
  })
  const title = 'NEXMark: events per second and core'
  const legend = [
    `<rect class="bar own" x="${NAME_WIDTH}" y="30" width="11" height="11" rx="2"/><text class="small" x="${NAME_WIDTH + 16}" y="40">Millrace</text>`,
    `<rect class="bar" x="${NAME_WIDTH + 80}" y="30" width="11" height="11" rx="2"/><text class="small" x="${NAME_WIDTH + 96}" y="40">Kafka Streams</text>`,
  ]
  const size = `width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`
  const lines = [`<title>${title}</title>`, `<style>${BAR_STYLE}\n</style>`]
  const heading = `<text class="title" x="${NAME_WIDTH}" y="18">${title}</text>`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">`,
    ...lines,
    heading,
    ...legend,
    ...rows,
    '</svg>\n',
  ].join('\n')
}

import { BAR_STYLE } from './bar-style.ts'

const WIDTH = 860
const NAME_WIDTH = 260
const BAR_WIDTH = 540
const BAR_HEIGHT = 11
const ROW_HEIGHT = 34
const TITLE_HEIGHT = 56

export interface BarChart {
  readonly title: string
  /** The name of the system beside Millrace. */
  readonly other: string
  readonly label: (value: number) => string
}

export interface BarPair {
  readonly name: string
  readonly own: number
  /** Null if it was not measured. */
  readonly other: number | null
}

/** Draws the bars of Millrace and of another system for each row, as SVG. */
export function barPairs(chart: BarChart, pairs: readonly BarPair[]): string {
  const { title } = chart
  const height = TITLE_HEIGHT + pairs.length * ROW_HEIGHT
  const values = pairs.flatMap(({ own, other }) => [own, other ?? 0])
  const scale = BAR_WIDTH / Math.max(...values)
  const bar = (value: number, top: number, color: string): string => {
    const width = Math.max(1, value * scale)
    const label = chart.label(value)
    return `<rect class="${color}" x="${NAME_WIDTH}" y="${top}" width="${width.toFixed(1)}" height="${BAR_HEIGHT}" rx="2"/><text class="small" x="${(NAME_WIDTH + width + 6).toFixed(1)}" y="${top + 10}">${label}</text>`
  }
  const rows = pairs.map(({ name, own, other }, at) => {
    const top = TITLE_HEIGHT + at * ROW_HEIGHT
    const theirs = other === null ? '' : bar(other, top + BAR_HEIGHT + 2, 'bar')
    return `<text x="${NAME_WIDTH - 10}" y="${top + 16}" text-anchor="end">${name}</text>${bar(own, top, 'bar own')}${theirs}`
  })
  const legend = [
    `<rect class="bar own" x="${NAME_WIDTH}" y="30" width="11" height="11" rx="2"/><text class="small" x="${NAME_WIDTH + 16}" y="40">Millrace</text>`,
    `<rect class="bar" x="${NAME_WIDTH + 80}" y="30" width="11" height="11" rx="2"/><text class="small" x="${NAME_WIDTH + 96}" y="40">${chart.other}</text>`,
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

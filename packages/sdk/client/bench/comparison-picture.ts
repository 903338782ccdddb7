import { type ComparedClient, type Comparison, median } from './comparison-table.ts'

interface Panel {
  readonly title: string
  readonly value: (client: ComparedClient) => number | null
  readonly format: (value: number) => string
}

const perSecond = (value: number): string =>
  value >= 10_000 ? `${Math.round(value / 1_000).toLocaleString('en')} k` : Math.round(value).toLocaleString('en')

const PANELS: readonly Panel[] = [
  {
    title: 'Produce in batches, records/s',
    value: (client) => median(client, 'batches 100', 'rate'),
    format: perSecond,
  },
  {
    title: 'Produce by single sends, records/s',
    value: (client) => median(client, 'singles 100', 'rate'),
    format: perSecond,
  },
  {
    title: 'Consume in a group, records/s',
    value: (client) => median(client, 'read-group 100', 'rate'),
    format: perSecond,
  },
  {
    title: 'Latency of a send, ms (less is better)',
    value: (client) => median(client, 'latency 100', 'p50Ms'),
    format: (value) => value.toFixed(2),
  },
]

const WIDTH = 860
const PANEL_WIDTH = 410
const NAME_WIDTH = 140
const BAR_WIDTH = 200
const ROW_HEIGHT = 24
const TITLE_HEIGHT = 34

/** The colours suit light and dark pages. The background is transparent. */
const STYLE = `
text { font: 13px system-ui, sans-serif; fill: #24292f }
.title { font-weight: 600 }
.bar { fill: #8c959f }
.own { fill: #1f883d }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .bar { fill: #6e7681 } .own { fill: #3fb950 } }`

/** Draws bars for the main rows of a comparison, as SVG. */
export function comparisonPicture({ clients }: Comparison): string {
  const panelHeight = TITLE_HEIGHT + clients.length * ROW_HEIGHT + 16
  const height = panelHeight * Math.ceil(PANELS.length / 2)
  const panels = PANELS.map((panel, at) => {
    const transform = `translate(${(at % 2) * (WIDTH - PANEL_WIDTH)} ${Math.floor(at / 2) * panelHeight})`
    return `<g transform="${transform}">\n${drawPanel(panel, clients)}\n</g>`
  })
  const size = `width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`
  const title = `Kafka clients for JavaScript: ${clients.map((client) => client.title).join(', ')}`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">\n<title>${title}</title>\n<style>${STYLE}\n</style>\n${panels.join('\n')}\n</svg>\n`
}

function drawPanel({ title, value, format }: Panel, clients: readonly ComparedClient[]): string {
  const values = clients.map(value)
  const max = Math.max(...values.map((one) => one ?? 0), Number.MIN_VALUE)
  const rows = clients.map((client, at) => {
    const found = values[at] ?? null
    const width = found === null ? 0 : Math.max(1, (found / max) * BAR_WIDTH)
    const top = TITLE_HEIGHT + at * ROW_HEIGHT
    const color = client.installed?.name.startsWith('millrace') === true ? 'bar own' : 'bar'
    return [
      `<text x="${NAME_WIDTH - 8}" y="${top + 13}" text-anchor="end">${client.title}</text>`,
      `<rect class="${color}" x="${NAME_WIDTH}" y="${top}" width="${width.toFixed(1)}" height="17" rx="2"/>`,
      `<text x="${(NAME_WIDTH + width + 6).toFixed(1)}" y="${top + 13}">${found === null ? '–' : format(found)}</text>`,
    ].join('')
  })
  return [`<text class="title" x="0" y="20">${title}</text>`, ...rows].join('\n')
}

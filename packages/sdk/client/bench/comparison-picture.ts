import { type ComparedClient, type Comparison, median } from './comparison-table.ts'

interface Panel {
  readonly title: string
  readonly value: (client: ComparedClient) => number | null
  readonly format: (value: number) => string
}

export interface BarPanel {
  readonly title: string
  readonly bars: readonly { name: string; value: number | null; label: string; isOwn: boolean }[]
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
const LABEL_WIDTH = 70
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
  const panels = PANELS.map((panel) => ({
    title: panel.title,
    bars: clients.map((client) => {
      const value = panel.value(client)
      const isOwn = client.installed?.name.startsWith('millrace') === true
      return { name: client.title, value, label: value === null ? '–' : panel.format(value), isOwn }
    }),
  }))
  return barPanels(`Kafka clients for JavaScript: ${clients.map(({ title }) => title).join(', ')}`, panels, NAME_WIDTH)
}

/** Draws pairs of panels side by side, as SVG. Both panels of a pair have the same number of bars. */
export function barPanels(title: string, panels: readonly BarPanel[], nameWidth: number): string {
  let height = 0
  const groups = panels.map((panel, at) => {
    const transform = `translate(${(at % 2) * (WIDTH - PANEL_WIDTH)} ${height})`
    if (at % 2 === 1) height += TITLE_HEIGHT + panel.bars.length * ROW_HEIGHT + 16
    return `<g transform="${transform}">\n${drawPanel(panel, nameWidth)}\n</g>`
  })
  const size = `width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">\n<title>${title}</title>\n<style>${STYLE}\n</style>\n${groups.join('\n')}\n</svg>\n`
}

function drawPanel({ title, bars }: BarPanel, nameWidth: number): string {
  const max = Math.max(...bars.map(({ value }) => value ?? 0), Number.MIN_VALUE)
  const rows = bars.map(({ name, value, label, isOwn }, at) => {
    const width = value === null ? 0 : Math.max(1, (value / max) * (PANEL_WIDTH - nameWidth - LABEL_WIDTH))
    const top = TITLE_HEIGHT + at * ROW_HEIGHT
    const color = isOwn ? 'bar own' : 'bar'
    return [
      `<text x="${nameWidth - 8}" y="${top + 13}" text-anchor="end">${name}</text>`,
      `<rect class="${color}" x="${nameWidth}" y="${top}" width="${width.toFixed(1)}" height="17" rx="2"/>`,
      `<text x="${(nameWidth + width + 6).toFixed(1)}" y="${top + 13}">${label}</text>`,
    ].join('')
  })
  return [`<text class="title" x="0" y="20">${title}</text>`, ...rows].join('\n')
}

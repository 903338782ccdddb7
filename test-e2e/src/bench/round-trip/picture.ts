import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import type { Span, Timeline } from './timeline.ts'

const WIDTH = 860
const LEFT = 90
const PLOT_WIDTH = 740
const LEGEND_HEIGHT = 36
const TITLE_HEIGHT = 24
const NODE_HEIGHT = 32
const NODES = ['Leader', 'Follower 1', 'Follower 2']
const PANEL_HEIGHT = TITLE_HEIGHT + NODES.length * NODE_HEIGHT + 12

/** In the order in which they are painted. */
const KINDS = [
  { kind: 'turn', label: 'Event loop turn', color: '#8c959f', y: 0, height: 14 },
  { kind: 'receive', label: 'Socket read', color: '#218bff', y: 0, height: 14 },
  { kind: 'send', label: 'Socket write', color: '#e16f24', y: 0, height: 14 },
  { kind: 'disk', label: 'Synchronous write, on the thread pool', color: '#2da44e', y: 16, height: 8 },
] as const

interface Panel {
  readonly title: string
  readonly typical: Timeline
}

type Scale = (us: number) => number

/** Draws the timelines below each other, on one time axis. */
export function drawTimelines(panels: readonly Panel[]): string {
  const maxUs = Math.max(...panels.map(({ typical }) => typical.totalUs))
  const x: Scale = (us) => LEFT + Math.round((us / maxUs) * PLOT_WIDTH)
  const bottom = LEGEND_HEIGHT + panels.length * PANEL_HEIGHT
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" viewBox="0 0 ${WIDTH} ${bottom + 20}" role="img">`,
    '<title>The round trip of one record across three nodes</title>',
    `<style>${BAR_STYLE}</style>`,
    ...KINDS.flatMap(({ label, color }, at) => [
      `<rect x="${LEFT + at * 150}" y="6" width="12" height="12" fill="${color}"/>`,
      `<text x="${LEFT + at * 150 + 18}" y="17">${label}</text>`,
    ]),
    ...drawAxis(maxUs, x, bottom),
    ...panels.flatMap((panel, at) => drawPanel(panel, x, LEGEND_HEIGHT + at * PANEL_HEIGHT)),
    '</svg>\n',
  ].join('\n')
}

function drawAxis(maxUs: number, x: Scale, bottom: number): string[] {
  const stepUs = Math.ceil(maxUs / 1_000) * 100
  return Array.from({ length: Math.floor(maxUs / stepUs) + 1 }, (_, at) => at * stepUs).flatMap((us) => [
    `<path d="M${x(us)} ${LEGEND_HEIGHT}V${bottom}" stroke="#8c959f" opacity=".2"/>`,
    `<text class="small" x="${x(us)}" y="${bottom + 14}" text-anchor="middle">${us} µs</text>`,
  ])
}

function drawPanel({ title, typical: { totalUs, spans } }: Panel, x: Scale, top: number): string[] {
  const rowY = (node: number): number => top + TITLE_HEIGHT + node * NODE_HEIGHT
  // One pixel less, so that consecutive turns stay apart.
  const width = ({ startUs, endUs }: Span): number => Math.max(2, x(endUs) - x(startUs) - 1)
  return [
    `<text class="title" x="4" y="${top + 14}">${title}: ${totalUs} µs</text>`,
    ...NODES.map((name, node) => `<text x="4" y="${rowY(node) + 12}">${name}</text>`),
    ...KINDS.flatMap(({ kind, color, y, height }) =>
      spans
        .filter((span) => span.kind === kind)
        .map(
          (span) =>
            `<rect x="${x(span.startUs)}" y="${rowY(span.node) + y}" width="${width(span)}" height="${height}" fill="${color}"/>`,
        ),
    ),
    `<path d="M${x(totalUs)} ${rowY(0) - 4}V${rowY(NODES.length) - 4}" stroke="#8c959f" stroke-dasharray="3"/>`,
  ]
}

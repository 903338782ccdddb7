import type { Description, NodeDescription, SubTopologyDescription } from './describe.ts'
import type { Input } from './node.ts'

const BOX = { width: 200, height: 40 }
const GAP = { x: 50, y: 16 }
const MARGIN = 16
const TITLE = 28

interface Box {
  readonly id: string
  readonly label: string
  readonly note: string
  readonly kind: 'topic' | 'state' | 'step'
  readonly x: number
  readonly y: number
}

interface Layout {
  readonly boxes: readonly Box[]
  readonly height: number
  readonly width: number
}

/**
 * The topology as SVG: each sub-topology from left to right, topics with round ends, stateful steps in a darker colour.
 */
export function diagram({ application, parts }: Description): string {
  let top = MARGIN + TITLE
  let width = 0
  const groups = parts.map((subTopology) => {
    const layout = layOut(subTopology, top + TITLE)
    const group = drawSubTopology(subTopology, layout, top)
    top = layout.height + 2 * MARGIN
    width = Math.max(width, layout.width)
    return group
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width + MARGIN}" height="${top}" font-family="sans-serif" font-size="12">`,
    '<defs><marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="7" markerHeight="7" orient="auto"><path d="M0 0L8 4L0 8z" fill="#555"/></marker></defs>',
    '<rect width="100%" height="100%" fill="#fff"/>',
    `<text x="${MARGIN}" y="${MARGIN + 10}" font-size="16" font-weight="bold">${escapeXml(application)}</text>`,
    ...groups,
    '</svg>',
  ].join('\n')
}

/** Lays out a sub-topology. A step's column is the length of the longest path from a topic to that step. */
function layOut({ nodes }: SubTopologyDescription, top: number): Layout {
  const columns = new Map<string, number>()
  const rows: number[] = []
  const boxes = nodes.map((node): Box => {
    const before = [...node.inputs, ...joinedTables(node, nodes)]
    const column = Math.max(0, ...before.map((input) => (columns.get(input.node) ?? 0) + 1))
    columns.set(node.name, column)
    const row = rows[column] ?? 0
    rows[column] = row + 1
    return {
      id: node.name,
      label: node.topic ?? node.name,
      note: formatNote(node),
      kind: node.topic !== undefined ? 'topic' : node.stores.length > 0 ? 'state' : 'step',
      x: MARGIN + column * (BOX.width + GAP.x),
      y: top + row * (BOX.height + GAP.y),
    }
  })
  return {
    boxes,
    height: top + Math.max(...rows) * (BOX.height + GAP.y),
    width: MARGIN + rows.length * (BOX.width + GAP.x),
  }
}

function formatNote({ name, type, settings }: NodeDescription): string {
  const given = Object.entries(settings).map(([key, value]) => `${key} ${value}`)
  return (name.startsWith(`${type} `) ? given : [type, ...given]).join(', ')
}

function drawSubTopology({ id, nodes }: SubTopologyDescription, { boxes }: Layout, top: number): string {
  const at = new Map(boxes.map((box) => [box.id, box]))
  const arrows = nodes.flatMap((node) =>
    [...node.inputs, ...joinedTables(node, nodes)].flatMap((input) => {
      const [from, to] = [at.get(input.node), at.get(node.name)]
      return from === undefined || to === undefined ? [] : [drawArrow(from, to, input.output)]
    }),
  )
  return [`<text x="${MARGIN}" y="${top + 14}" fill="#555">part ${id}</text>`, ...arrows, ...boxes.map(drawBox)].join(
    '\n',
  )
}

/**
 * Returns the steps whose state stores this step reads, such as the table in a lookup join. Steps that are also its
 * direct inputs are left out.
 */
function joinedTables({ inputs, reads }: NodeDescription, nodes: readonly NodeDescription[]): Input[] {
  const owners = nodes.filter(({ stores }) => reads.some((store) => stores.includes(store)))
  return owners
    .filter(({ name }) => !inputs.some(({ node }) => node === name))
    .map(({ name }) => ({ node: name, output: 'state' }))
}

const COLOURS = { topic: '#fff3d6', state: '#cfe3fa', step: '#f2f2f2' }

function drawBox({ x, y, label, note, kind }: Box): string {
  const middle = x + BOX.width / 2
  const hasNote = kind === 'state'
  const text = `<text x="${middle}" y="${y + (hasNote ? 17 : 24)}" text-anchor="middle">${escapeXml(truncate(label, 32))}</text>`
  const small = `<text x="${middle}" y="${y + 32}" text-anchor="middle" font-size="10" fill="#555">${escapeXml(truncate(note, 38))}</text>`
  const radius = kind === 'topic' ? BOX.height / 2 : 4
  return `<g><title>${escapeXml(`${label}: ${note}`)}</title><rect x="${x}" y="${y}" width="${BOX.width}" height="${BOX.height}" rx="${radius}" fill="${COLOURS[kind]}" stroke="#888"/>${text}${hasNote ? small : ''}</g>`
}

function drawArrow(from: Box, to: Box, output: string | undefined): string {
  const [x1, y1, x2, y2] = [from.x + BOX.width, from.y + BOX.height / 2, to.x, to.y + BOX.height / 2]
  const bend = GAP.x / 2
  const line = `<path d="M${x1} ${y1}C${x1 + bend} ${y1} ${x2 - bend} ${y2} ${x2} ${y2}" fill="none" stroke="#555" marker-end="url(#arrow)"/>`
  const label =
    output === undefined
      ? ''
      : `<text x="${x2 - 6}" y="${y2 - 6}" text-anchor="end" font-size="10">${escapeXml(output)}</text>`
  return line + label
}

function truncate(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`
}

function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')
}

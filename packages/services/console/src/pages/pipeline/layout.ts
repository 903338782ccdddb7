import { assignLayers, type Graph } from './layers.ts'
import { orderedColumns } from './order.ts'

/** The position of a node. `column` counts from 0: programs are in even columns, topics in odd ones. */
export interface Box {
  readonly id: string
  readonly column: number
  /** The vertical center, in pixels from the top. */
  readonly y: number
  /** Whether this box repeats a topic that appears further left, in order to break a cycle. */
  readonly isRepeated: boolean
}

/** The vertical position of an edge in each column that it passes through. */
export interface EdgeRoute {
  readonly from: string
  readonly to: string
  readonly points: readonly { readonly column: number; readonly y: number }[]
}

export interface Layout {
  readonly columns: number
  readonly height: number
  readonly boxes: readonly Box[]
  readonly ways: readonly EdgeRoute[]
}

export const BOX_HEIGHT = 38
/** Everything snaps to a grid with this spacing, so that edges are straight where possible. */
const STEP = 16

/**
 * Lays out a graph so that records flow from left to right, and nothing overlaps a box. Returns null if the graph is
 * too tangled to draw.
 */
export function computeLayout(graph: Graph): Layout | null {
  const layered = assignLayers(graph)
  if (layered === null) return null
  const columns = orderedColumns(layered)
  const ys = assignPositions(columns, layered.links)
  const y = (id: string): number => ys.get(id) ?? 0
  const boxes = layered.points
    .filter(({ isLine }) => !isLine)
    .map(({ id, node, column, isRepeated }) => ({ id: node, column, y: y(id), isRepeated }))
  const ways = layered.ways.map(({ from, to, through }) => ({
    from,
    to,
    points: through.map(({ id, column }) => ({ column, y: y(id) })),
  }))
  const height = Math.max(
    0,
    ...boxes.map((box) => box.y + BOX_HEIGHT / 2),
    ...ways.flatMap(({ points }) => points.map((point) => point.y)),
  )
  return { columns: columns.length, height, boxes, ways }
}

interface Placed {
  readonly id: string
  readonly isLine: boolean
}

const ROUNDS = 6

/**
 * Assigns each point a vertical position as close as possible to its connected points, without changing the order
 * within a column.
 */
function assignPositions(
  columns: readonly (readonly Placed[])[],
  links: ReadonlyMap<string, readonly string[]>,
): ReadonlyMap<string, number> {
  const ys = new Map<string, number>()
  const columnOf = new Map(columns.flatMap((column, at) => column.map(({ id }) => [id, at] as const)))
  const meanOf = (ids: readonly string[]): number | null =>
    ids.length === 0 ? null : ids.reduce((sum, id) => sum + (ys.get(id) ?? 0), 0) / ids.length
  for (const column of columns) spread(column, () => null, ys)
  for (let round = 0; round < ROUNDS; round++)
    for (const column of round % 2 === 0 ? columns : columns.toReversed())
      spread(column, (id) => meanOf(links.get(id) ?? []), ys)
  // In the final pass, align each column with the previous one, whose positions are already fixed.
  for (const [at, column] of columns.entries()) {
    spread(column, (id) => meanOf((links.get(id) ?? []).filter((other) => columnOf.get(other) === at - 1)), ys)
    snap(column, ys)
  }
  const top = Math.min(...ys.values()) - BOX_HEIGHT / 2
  for (const [id, y] of ys) ys.set(id, y - top)
  return ys
}

interface Block {
  /**
   * The sum of (preferred position - `offset`) over `points`. A point's `offset` is its minimum distance from the first
   * point of the column.
   */
  sum: number
  readonly points: { readonly id: string; readonly offset: number }[]
}

/**
 * Places a column's points as close to their preferred positions as the minimum spacing allows. Points that would
 * collide are moved as one block, centered on the mean of their preferred positions. This minimizes the sum of the
 * squared displacements.
 */
function spread(column: readonly Placed[], wanted: (id: string) => number | null, ys: Map<string, number>): void {
  const blocks: Block[] = []
  let offset = 0
  for (const [at, point] of column.entries()) {
    offset += at === 0 ? 0 : distance(column[at - 1] as Placed, point)
    // A point without a preferred position stays where it is.
    const y = wanted(point.id) ?? ys.get(point.id) ?? offset
    let block: Block = { sum: y - offset, points: [{ id: point.id, offset }] }
    for (let above = blocks.at(-1); above !== undefined && startOf(above) > startOf(block); above = blocks.at(-1)) {
      above.points.push(...block.points)
      above.sum += block.sum
      block = above
      blocks.pop()
    }
    blocks.push(block)
  }
  for (const block of blocks) for (const { id, offset: own } of block.points) ys.set(id, startOf(block) + own)
}

function startOf({ sum, points }: Block): number {
  return sum / points.length
}

function snap(column: readonly Placed[], ys: Map<string, number>): void {
  let min = -Infinity
  for (const [at, point] of column.entries()) {
    const y = Math.max(min, Math.round((ys.get(point.id) ?? 0) / STEP) * STEP)
    ys.set(point.id, y)
    const next = column[at + 1]
    if (next !== undefined) min = y + distance(point, next)
  }
}

/** Returns the minimum distance between the centers of two adjacent points. */
function distance(above: Placed, below: Placed): number {
  return STEP * (above.isLine && below.isLine ? 1 : above.isLine || below.isLine ? 2 : 4)
}

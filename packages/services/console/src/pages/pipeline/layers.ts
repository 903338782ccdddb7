/** A program or a topic in the picture. */
export interface GraphNode {
  readonly id: string
  readonly isTopic: boolean
}

/** A flow of records from a program to a topic, or from a topic to a program. */
export interface GraphEdge {
  readonly from: string
  readonly to: string
}

export interface Graph {
  readonly nodes: readonly GraphNode[]
  readonly edges: readonly GraphEdge[]
}

/** A box, or a point where an edge crosses a column. */
export interface Point {
  readonly id: string
  /** The ID of the graph node that this point represents. */
  readonly node: string
  readonly column: number
  readonly isLine: boolean
  readonly isRepeated: boolean
}

export interface Layers {
  readonly points: readonly Point[]
  readonly ways: readonly { readonly from: string; readonly to: string; readonly through: readonly Point[] }[]
  /** Maps each point of the layout to its connected points in the adjacent columns. */
  readonly links: ReadonlyMap<string, readonly string[]>
}

const REPEATED = 'again:'
const MAX_COLUMNS = 25
/** The maximum number of points at which edges cross columns. */
const MAX_LINES = 2_000

/**
 * Assigns each node to a column so that all edges point right. Returns null if the graph is too tangled, because such a
 * graph would be unreadable and slow to lay out.
 */
export function assignLayers({ nodes, edges }: Graph): Layers | null {
  const isTopic = new Map(nodes.map((node) => [node.id, node.isTopic]))
  const open = breakCycles(
    nodes.map(({ id }) => id),
    edges.filter(({ from, to }) => isTopic.has(from) && isTopic.has(to)),
  )
  const ids = [...new Set([...isTopic.keys(), ...open.map(({ to }) => to)])]
  const original = (id: string): string => (id.startsWith(REPEATED) ? id.slice(REPEATED.length) : id)
  const columns = assignColumns(ids, open, (id) => isTopic.get(original(id)) === true)
  const spans = open.map(({ from, to }) => (columns.get(to) ?? 0) - (columns.get(from) ?? 0) - 1)
  const isEntangled = spans.reduce((sum, span) => sum + span, 0) > MAX_LINES
  if (isEntangled || Math.max(0, ...columns.values()) >= MAX_COLUMNS) return null
  const boxes = new Map(
    ids.map((id) => [
      id,
      { id, node: original(id), column: columns.get(id) ?? 0, isLine: false, isRepeated: id !== original(id) },
    ]),
  )
  const lines: Point[] = []
  const links = new Map<string, string[]>()
  const ways = open.map(({ from, to }) => {
    const [start, end] = [boxes.get(from) as Point, boxes.get(to) as Point]
    const between = Array.from({ length: end.column - start.column - 1 }, (_, at) => {
      const column = start.column + at + 1
      return { id: `line:${column}:${from}>${to}`, node: from, column, isLine: true, isRepeated: false }
    })
    lines.push(...between)
    const through = [start, ...between, end]
    for (const [at, { id }] of through.entries()) {
      const beside = [through[at - 1], through[at + 1]].flatMap((neighbor) => neighbor?.id ?? [])
      links.set(id, [...(links.get(id) ?? []), ...beside])
    }
    return { from: start.node, to: end.node, through }
  })
  return { points: [...boxes.values(), ...lines], ways, links }
}

/** Breaks each cycle by pointing its closing edge at a duplicate of the target node, further right. */
function breakCycles(ids: readonly string[], edges: readonly GraphEdge[]): readonly GraphEdge[] {
  const after = Map.groupBy(edges, ({ from }) => from)
  const state = new Map<string, 'open' | 'done'>()
  const found: GraphEdge[] = []
  for (const first of ids) {
    if (state.has(first)) continue
    state.set(first, 'open')
    // Use an explicit stack, because a chain as long as the whole graph could overflow the call stack.
    const stack = [{ id: first, next: (after.get(first) ?? []).values() }]
    for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
      const { value: edge, done } = top.next.next()
      if (done === true) {
        state.set(top.id, 'done')
        stack.pop()
        continue
      }
      const seen = state.get(edge.to)
      found.push(seen === 'open' ? { from: edge.from, to: `${REPEATED}${edge.to}` } : edge)
      if (seen !== undefined) continue
      state.set(edge.to, 'open')
      stack.push({ id: edge.to, next: (after.get(edge.to) ?? []).values() })
    }
  }
  return found
}

/** Places each node to the right of its predecessors. Programs that write nothing go in the last program column. */
function assignColumns(
  ids: readonly string[],
  edges: readonly GraphEdge[],
  isTopic: (id: string) => boolean,
): ReadonlyMap<string, number> {
  const after = Map.groupBy(edges, ({ from }) => from)
  const waiting = new Map(ids.map((id) => [id, 0]))
  for (const { to } of edges) waiting.set(to, (waiting.get(to) ?? 0) + 1)
  const columns = new Map(ids.map((id) => [id, isTopic(id) ? 1 : 0]))
  const ready = ids.filter((id) => waiting.get(id) === 0)
  for (let id = ready.pop(); id !== undefined; id = ready.pop())
    for (const { to } of after.get(id) ?? []) {
      columns.set(to, Math.max(columns.get(to) ?? 0, (columns.get(id) ?? 0) + 1))
      const left = (waiting.get(to) ?? 0) - 1
      waiting.set(to, left)
      if (left === 0) ready.push(to)
    }
  const last = Math.max(0, ...columns.values())
  const read = new Set(edges.map(({ to }) => to))
  for (const id of ids) if (!isTopic(id) && !after.has(id) && read.has(id)) columns.set(id, last + (last % 2))
  return columns
}

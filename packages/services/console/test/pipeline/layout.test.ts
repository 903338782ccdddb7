import { expect, test } from 'vitest'
import type { Graph } from '../../src/pages/pipeline/layers.ts'
import { BOX_HEIGHT, type Layout, computeLayout } from '../../src/pages/pipeline/layout.ts'

/** A generator of numbers from 0 to 1 (mulberry32). */
function randomFrom(seed: number): () => number {
  let state = seed
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

const NOTHING: Layout = { columns: 0, height: 0, boxes: [], ways: [] }

function randomGraph(random: () => number): Graph {
  const count = (max: number): number => Math.floor(random() * max)
  const programs = Array.from({ length: 1 + count(30) }, (_, at) => ({ id: `p${at}`, isTopic: false }))
  const topics = Array.from({ length: 1 + count(30) }, (_, at) => ({ id: `t${at}`, isTopic: true }))
  const edges = Array.from({ length: count(60) }, () => {
    const [program, topic] = [`p${count(programs.length)}`, `t${count(topics.length)}`]
    return random() < 0.5 ? { from: program, to: topic } : { from: topic, to: program }
  })
  const unique = new Map(edges.map((edge) => [`${edge.from} ${edge.to}`, edge]))
  return { nodes: [...programs, ...topics], edges: [...unique.values()] }
}

/** Lays out a graph, and returns the defects of the layout. */
function problemsOf(graph: Graph): readonly string[] {
  const { boxes, ways, columns, height } = computeLayout(graph) ?? NOTHING
  const half = BOX_HEIGHT / 2
  const topics = new Set(graph.nodes.filter(({ isTopic }) => isTopic).map(({ id }) => id))
  const byColumn = Map.groupBy(boxes, ({ column }) => column)
  const outside = boxes.filter(({ column, y }) => column >= columns || y - half < 0 || y + half > height)
  const misplaced = boxes.filter(({ id, column }) => (column % 2 === 1) !== topics.has(id))
  const covered = boxes.filter((box) =>
    byColumn.get(box.column)?.some((other) => other !== box && Math.abs(other.y - box.y) <= BOX_HEIGHT),
  )
  const curved = ways.filter(({ from, to, points }) => {
    const [start, end] = [points[0], points.at(-1)]
    const at = (id: string, point: typeof start): boolean =>
      boxes.some((box) => box.id === id && box.column === point?.column && box.y === point.y)
    const goesRight = points.every(({ column }, index) => column === (start?.column ?? 0) + index)
    const crosses = points
      .slice(1, -1)
      .some(({ column, y }) => byColumn.get(column)?.some((box) => Math.abs(box.y - y) <= half))
    return points.length < 2 || !at(from, start) || !at(to, end) || !goesRight || crosses
  })
  const shown = boxes.filter(({ isRepeated }) => !isRepeated).map(({ id }) => id)
  const missing = graph.nodes.filter(({ id }) => shown.filter((shownId) => shownId === id).length !== 1)
  const edges = new Set(ways.map(({ from, to }) => `${from} ${to}`))
  const lost = graph.edges.filter(({ from, to }) => !edges.has(`${from} ${to}`))
  return Object.entries({ outside, misplaced, covered, bent: curved, missing, lost }).flatMap(([what, found]) =>
    found.length === 0 ? [] : [`${found.length} ${what}`],
  )
}

test('no box covers another, no line a box, and all records go from left to right', () => {
  const seed = Number(process.env['MILLRACE_SEED'] ?? 1)
  const problems = Array.from({ length: 100 }, (_, at) => [at, problemsOf(randomGraph(randomFrom(seed * 1_000 + at)))])
  expect(problems.filter(([, found]) => (found as readonly string[]).length > 0)).toEqual([])
})

test('a simple chain is drawn as a straight line', () => {
  const nodes = [
    { id: 'shop-db', isTopic: false },
    { id: 'orders', isTopic: true },
    { id: 'archive', isTopic: false },
  ]
  const edges = [
    { from: 'shop-db', to: 'orders' },
    { from: 'orders', to: 'archive' },
  ]
  const { boxes, columns, height } = computeLayout({ nodes, edges }) ?? NOTHING
  expect(boxes.map(({ column, y }) => [column, y])).toEqual([
    [0, 19],
    [1, 19],
    [2, 19],
  ])
  expect([columns, height]).toEqual([3, 38])
})

test('a topic in a cycle is drawn twice', () => {
  const nodes = [
    { id: 'retry', isTopic: true },
    { id: 'app', isTopic: false },
  ]
  const edges = [
    { from: 'retry', to: 'app' },
    { from: 'app', to: 'retry' },
  ]
  expect(computeLayout({ nodes, edges })?.boxes).toMatchObject([
    { id: 'retry', column: 1, isRepeated: false },
    { id: 'app', column: 2 },
    { id: 'retry', column: 3, isRepeated: true },
  ])
})

test('an empty picture has no size', () =>
  expect(computeLayout({ nodes: [], edges: [] })).toMatchObject({ columns: 0, height: 0 }))

test('a graph whose edges are too long to follow is not drawn', () => {
  const nodes = Array.from({ length: 300 }, (_, at) => ({ id: String(at), isTopic: at % 2 === 1 }))
  const edges = nodes.slice(1).map(({ id }, at) => ({ from: String(at), to: id }))
  expect(computeLayout({ nodes, edges })).toBeNull()
})

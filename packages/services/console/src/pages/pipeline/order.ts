import type { Layers, Point } from './layers.ts'

const SWEEPS = 6

/** Orders the points of each column by the barycenter of their neighbors, to reduce crossings. */
export function orderedColumns({ points, links }: Layers): readonly (readonly Point[])[] {
  const count = Math.max(0, ...points.map(({ column }) => column + 1))
  const columns = Array.from({ length: count }, (): Point[] => [])
  for (const point of points) columns[point.column]?.push(point)
  const positions = new Map<string, number>()
  const byId = new Map(points.map((point) => [point.id, point]))
  const remember = (column: readonly Point[]): void => {
    for (const [at, { id }] of column.entries()) positions.set(id, (at + 0.5) / column.length)
  }
  for (const column of columns) remember(column)
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    const side = sweep % 2 === 0 ? -1 : 1
    for (const column of side === -1 ? columns : columns.toReversed()) {
      const wanted = new Map(column.map((point) => [point.id, barycenter(point, side)]))
      column.sort((a, b) => (wanted.get(a.id) ?? 0) - (wanted.get(b.id) ?? 0))
      remember(column)
    }
  }
  return columns

  /** Returns the mean position of a point's neighbors in the previous or next column. */
  function barycenter({ id, column }: Point, side: -1 | 1): number {
    const beside = (links.get(id) ?? []).filter((other) => byId.get(other)?.column === column + side)
    if (beside.length === 0) return positions.get(id) ?? 0
    return beside.reduce((sum, other) => sum + (positions.get(other) ?? 0), 0) / beside.length
  }
}

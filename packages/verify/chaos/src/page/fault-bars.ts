import type { FaultRecord } from '../types.ts'

const S = 1_000_000

/** A fault drawn in the timeline row of a node or of the network. A fault that hits two nodes has two bars. */
export interface Bar {
  readonly row: number
  /** The row's label, set only on its first bar. */
  readonly label?: string
  readonly kind: string
  readonly detail: string
  readonly from: number
  readonly to: number
  readonly majority: boolean
}

/** Arranges faults in one row per target, with extra rows where faults overlap. */
export function buildBars(faults: readonly FaultRecord[]): readonly Bar[] {
  const targets = Map.groupBy(
    faults.flatMap((fault) => parseTargets(fault.detail).map((target) => ({ target, fault }))),
    ({ target }) => target,
  )
  const bars: Bar[] = []
  let row = 0
  for (const [label, hits] of [...targets].toSorted(([a], [b]) => order(a, b))) {
    const ends: number[] = []
    for (const { fault } of hits.toSorted((a, b) => a.fault.startedUs - b.fault.startedUs)) {
      const { kind, detail, majority, startedUs, endedUs } = fault
      const name = ends.length === 0 ? { label } : {}
      const free = ends.findIndex((end) => end <= startedUs)
      const at = free < 0 ? ends.length : free
      ends[at] = endedUs
      bars.push({
        row: row + at,
        ...name,
        kind,
        detail,
        majority,
        from: startedUs / S,
        to: endedUs / S,
      })
    }
    row += ends.length
  }
  return bars
}

/** Returns the row labels for a fault: `node 2` for each affected node, or `links` for a network fault. */
function parseTargets(detail: string): readonly string[] {
  const nodes = /^(?:nodes?|broker) (\d+(?:, \d+)*)/.exec(detail)?.[1]
  return nodes === undefined ? ['links'] : nodes.split(', ').map((id) => `node ${id}`)
}

function order(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true }) * (a === 'links' || b === 'links' ? -1 : 1)
}

import type { Input, Receive } from '../graph/node.ts'
import { inputsOf, type Part } from '../graph/topology.ts'
import type { Row } from '../row.ts'

export type Receivers = ReadonlyMap<string, Receive>

/** The function that emits a row to all nodes downstream of an output. */
export function forwarder({ nodes }: Part, from: Input, receivers: Receivers): (row: Row) => void {
  const targets = nodes.flatMap((target) =>
    inputsOf(target).flatMap(({ node, output }, input) =>
      node === from.node && output === from.output ? [{ receive: receivers.get(target.name) as Receive, input }] : [],
    ),
  )
  const [first] = targets
  if (first === undefined) return () => {}
  if (targets.length === 1) return (row) => first.receive(row, first.input)
  const last = targets.length - 1
  return (row) => {
    // A function may mutate its value, which the other steps share.
    for (const [at, { receive, input }] of targets.entries()) receive(at < last ? row.copy() : row, input)
  }
}

// Releases before 0.3 did not repartition for different key formats or for the key of a lookup. That is right with one
// partition, and with formats that write the same bytes. A `Detour` would move such a step and those after it to other
// tasks, away from their state. So a step that has run without its detour continues that way until it is renamed.
//
// The exempt detours are listed once, when this release first runs an application. Later versions inherit the list
// unchanged: a new detour is never exempt, and a version that restarts or returns gets the same topology as before.
import type { Description } from './describe.ts'
import type { Incompatibility } from './incompatibilities.ts'
import type { Detour, Input, Node } from './node.ts'
import { keyGroups } from './placement.ts'
import { buildTopology, dependencies, type Topology } from './topology.ts'

/** Removes the detours without which the stored version runs, and lists them in `bypassed`. */
export function bypassDetours(topology: Topology, stored: Description | undefined): Topology {
  if (topology.exempt !== undefined) return topology
  const { name, nodes } = topology
  const known = stored === undefined ? [] : (stored.bypassed ?? possibleDetours(stored))
  const removed = new Map<string, Detour>()
  // Rows that have taken one detour need the later ones too.
  const moved = new Set<string>()
  for (const node of inOrder(nodes)) {
    const { detour } = node
    if (detour && known.includes(detourId(detour)) && !moved.has(detour.from.node)) removed.set(node.name, detour)
    else if (detour || dependencies(node, nodes).some((other) => moved.has(other))) moved.add(node.name)
  }
  const bypassed = [...removed.values()]
  const exempt = stored?.bypassed ?? [...new Set(bypassed.map(detourId))]
  if (removed.size === 0) return { ...topology, exempt }
  const rewire = (node: Node): Node => {
    if (node.kind !== 'step') return node
    const inputs = node.inputs.map((input): Input => removed.get(input.node)?.from ?? input)
    return { ...node, inputs, reads: [...new Set(node.reads.flatMap(originals))] }
  }
  const originals = (store: string): string[] => removed.get(store)?.reads.flatMap(originals) ?? [store]
  const kept = nodes.filter((node) => !removed.has(node.name)).map(rewire)
  return { ...buildTopology(name, inOrder(kept)), bypassed, exempt }
}

function detourId({ step, isByLookup }: Pick<Detour, 'step' | 'isByLookup'>): string {
  return isByLookup ? `${step} by lookup` : step
}

/** Returns the detours that a release before 0.3 may have left out. A lookup in a global table needed none. */
function possibleDetours({ parts, globalTables }: Description): string[] {
  return parts
    .flatMap(({ nodes }) => nodes)
    .flatMap(({ name: step, reads }) =>
      reads.some((store) => globalTables.includes(store)) ? step : [step, detourId({ step, isByLookup: true })],
    )
}

/** Sorts nodes topologically. Those of an outline are grouped by sub-topology instead. */
function inOrder(nodes: readonly Node[]): Node[] {
  const byName = new Map(nodes.map((node) => [node.name, node]))
  const sorted = new Set<Node>()
  const visit = (node: Node | undefined): void => {
    if (node === undefined || sorted.has(node)) return
    for (const name of [...dependencies(node, nodes), node.detour?.from.node ?? '']) visit(byName.get(name))
    sorted.add(node)
  }
  nodes.forEach(visit)
  return [...sorted]
}

/**
 * Refuses the steps that run on several partitions without their detours, unless the user vouches for the producers.
 */
export function findMisaligned(
  { parts, bypassed = [] }: Topology,
  counts: ReadonlyMap<string, number>,
): Incompatibility[] {
  const refusals: Incompatibility[] = []
  for (const [step, detours] of Map.groupBy(bypassed, (detour) => detour.step)) {
    const { sources = [] } = keyGroups(parts).find(({ steps }) => steps.some(({ name }) => name === step)) ?? {}
    if (sources.every(({ topic }) => counts.get(topic) === 1)) continue
    const isRequired = detours.some((detour) => detour.isRequired)
    if (!isRequired && sources.some(({ partitioner }) => partitioner === 'custom')) continue
    refusals.push({
      step,
      why: `${step} ${isRequired ? 'misses' : 'may miss'} rows in other partitions: it was started by a release that did not repartition for different key formats or for the option key`,
      fix: `Rename ${step} and the stateful steps after it, and add their old names to dropState: its input is then repartitioned.${isRequired ? '' : " If both key formats write the same bytes, pass the same format object to both sides instead. If the producers put each record into the partition of its row, set partitioner: 'custom' for the inputs."}`,
    })
  }
  return refusals
}

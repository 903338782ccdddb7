// Defines for each kind of fault which effect must be observed for it to count.
import type { ChaosNode, FaultKind } from '../types.ts'
import { type Brokers, PROBE_MS } from './brokers.ts'

/** What can be observed about a fault that is in effect. */
export interface Traces {
  readonly nodes: readonly ChaosNode[]
  readonly brokers: Pick<Brokers, 'ids' | 'silence' | 'symptom' | 'outage'>
  /** The number of packets that the fault has dropped or delayed, or of files that it has changed. */
  readonly hits: number
}

/** Resolves with the effect that was observed, or with null. */
type Observer = (traces: Traces) => Promise<string | null>

/** Observes the effect on every node of the fault. */
function onAllNodes(observe: (node: ChaosNode, traces: Traces) => Promise<string | null>): Observer {
  return async (traces) => {
    const facts = await Promise.all(traces.nodes.map((node) => observe(node, traces)))
    return facts.length === 0 || facts.includes(null) ? null : facts.join(', ')
  }
}

function counted(what: string): Observer {
  return async ({ hits }) => (hits > 0 ? `${what}: ${hits}` : null)
}

const silence = onAllNodes(async ({ id, running }, { brokers }) => {
  if (brokers.ids.includes(id)) return brokers.silence(id, PROBE_MS)
  // A node that is only a controller has no advertised address.
  return running ? null : `node ${id} exited`
})
const slowDisk = onAllNodes(({ id }, { brokers }) => brokers.symptom(id))
const dropped = counted('packets dropped')
const delayed = counted('packets delayed')

export const EVIDENCE: Readonly<Record<FaultKind, Observer>> = {
  kill: silence,
  pause: silence,
  'repeated-pauses': silence,
  'rolling-restart': silence,
  'power-cut': silence,
  'wiped-node': silence,
  'vanished-node': silence,
  'cut-one-way': dropped,
  'cut-both-ways': dropped,
  'cut-partly': dropped,
  'cut-ring': dropped,
  'lossy-links': dropped,
  'flapping-link': dropped,
  'slow-links': delayed,
  'slow-node-link': delayed,
  'damaged-files': counted('files changed'),
  'bit-rot': counted('files changed'),
  'hanging-disk': slowDisk,
  'slow-disk': slowDisk,
  'stalling-disk': slowDisk,
  'full-disk': onAllNodes(async (node) => (node.isDiskFull?.() === true ? `node ${node.id} had no free space` : null)),
  'clock-jump': onAllNodes(async (node) =>
    node.hasReadShift?.() === true ? `node ${node.id} read the shifted time` : null,
  ),
}

import { currentSystem } from '@millrace/runtime'
import { freePorts } from '@millrace/testing'
import { fixedLinks, type Machines, withoutDelays, withoutDrops } from './machines.ts'
import { type NodeSettings, ProcessNode } from './process-node.ts'
import type { NodeAddress } from './properties.ts'

const LINKS =
  'the nodes are processes on 127.0.0.1, so network faults cannot be injected; root on Linux can use namespaces'
const DISK = 'the nodes share the disk of this machine; root on Linux can use namespaces'
const PAUSE = 'Windows cannot pause a process'
const IMPOSSIBLE: Machines['impossible'] = {
  ...withoutDrops(LINKS),
  ...withoutDelays(LINKS),
  'full-disk': DISK,
  'hanging-disk': DISK,
  'power-cut': DISK,
  ...(currentSystem().hasSignals ? {} : { pause: PAUSE, 'repeated-pauses': PAUSE }),
}

/** Creates nodes as plain local processes with separate ports, without starting them. Works on every platform. */
export async function createProcesses(count: number, settings: NodeSettings): Promise<Machines> {
  const ports = await freePorts(count * 3)
  const addresses = Array.from({ length: count }, (_, at): NodeAddress => {
    const [port = 0, peerPort = 0, httpPort = 0] = ports.slice(at * 3)
    return { host: '127.0.0.1', port, peerPort, httpPort }
  })
  const nodes = addresses.map((_, at) => new ProcessNode(at + 1, { ...settings, addresses }))
  const remove = (): void => {
    for (const node of nodes) node.killNow()
  }
  return { nodes, addresses, impossible: IMPOSSIBLE, links: fixedLinks(LINKS), remove }
}

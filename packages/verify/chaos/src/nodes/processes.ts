import { MillraceError } from '@millrace/base'
import { currentSystem } from '@millrace/runtime'
import { freePorts } from '@millrace/testing'
import { packetKeys } from '../run/links.ts'
import { type Machines, NETWORK, without } from './machines.ts'
import { type NodeSettings, ProcessNode } from './process-node.ts'
import type { NodeAddress } from './properties.ts'

const LINKS =
  'the nodes are processes on 127.0.0.1, so network faults cannot be injected; root on Linux can use namespaces'
const DISK = 'the nodes share the disk of this machine; root on Linux can use namespaces'
const IMPOSSIBLE: Machines['impossible'] = {
  ...without(NETWORK, LINKS),
  ...without(['full-disk', 'hanging-disk', 'power-cut'], DISK),
  ...without(['pause', 'repeated-pauses'], currentSystem().hasSignals ? null : 'Windows cannot pause a process'),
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
  const links: Machines['links'] = async (state) => {
    if (packetKeys(state).length > 0)
      throw new MillraceError('CONFIG_INVALID', `The network cannot be changed: ${LINKS}.`)
  }
  return { nodes, impossible: IMPOSSIBLE, links, remove }
}

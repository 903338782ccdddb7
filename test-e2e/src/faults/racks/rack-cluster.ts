import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { MAIN, millraceFrom } from '../../harness/cluster/node-program.ts'
import type { Costs } from './probe.ts'

export const RACKS = ['a', 'b', 'c'] as const
const PROBED = millraceFrom(MAIN, '--import', join(import.meta.dirname, 'probe.ts'))

export function rackOf(id: number): string {
  return RACKS[(id - 1) % RACKS.length] as string
}

/** Prepares a controller in each of three racks, followed by brokers that are spread over them. */
export async function prepareRacks(brokers: number, settings: readonly string[]): Promise<Cluster> {
  const cluster = await prepareCluster(RACKS.length + brokers)
  const controllers = cluster.nodes.slice(0, RACKS.length)
  const voters = `controller.quorum.voters=${controllers.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`).join()}`
  for (const node of cluster.nodes) {
    const { id, port, peerPort } = node
    const role = controllers.includes(node)
      ? ['process.roles=controller', `listeners=CONTROLLER://127.0.0.1:${peerPort}`, 'advertised.listeners=']
      : [
          'process.roles=broker',
          `listeners=PLAINTEXT://127.0.0.1:${port},NODES://127.0.0.1:${peerPort}`,
          'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NODES:PLAINTEXT',
          'peer.listener.name=NODES',
          `broker.rack=${rackOf(id)}`,
        ]
    appendFileSync(node.configFile, `${[voters, ...role, ...settings].join('\n')}\n`)
    if (controllers.includes(node)) Object.assign(node, { port: peerPort, program: PROBED })
  }
  return cluster
}

/** Returns the controller that took over last. */
export function activeController({ nodes }: Cluster): ProcessNode {
  const termOf = (node: ProcessNode): number =>
    Number(node.lines().findLast(({ event }) => event === 'this node is the active controller')?.['term'] ?? -1)
  return nodes.slice(0, RACKS.length).toSorted((a, b) => termOf(b) - termOf(a))[0] as ProcessNode
}

/** Returns the costs of the active controller since the previous call. */
export async function controllerCosts(cluster: Cluster): Promise<Costs & { readonly controller: number }> {
  const running = cluster.nodes.slice(0, RACKS.length).filter((node) => node.running)
  const all = await Promise.all(running.map((node) => node.exchange<Costs>({}, 'costs')))
  const active = activeController(cluster)
  const costs = all[running.indexOf(active)]
  if (costs === undefined) throw new Error(`the active controller ${active.id} has exited; see ${active.logFile}`)
  return { ...costs, controller: active.id }
}

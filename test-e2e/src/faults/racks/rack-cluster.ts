import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { MAIN, millraceFrom } from '../../harness/cluster/node-program.ts'
import type { Costs } from './probe.ts'

export const RACKS = ['a', 'b', 'c'] as const
const PROBED = millraceFrom(MAIN, '--import', join(import.meta.dirname, 'probe.ts'))

/** A controller in each of three racks, and brokers that are spread over them, as processes on this machine. */
export class RackCluster {
  private readonly cluster: Cluster
  readonly controllers: readonly ProcessNode[]
  /** All brokers. The last one joins the cluster later. */
  readonly brokers: readonly ProcessNode[]

  private constructor(cluster: Cluster, settings: readonly string[]) {
    const { nodes } = cluster
    this.cluster = cluster
    this.controllers = nodes.slice(0, RACKS.length)
    for (const node of this.controllers) node.program = PROBED
    this.brokers = nodes.slice(RACKS.length)
    for (const node of nodes) writeFileSync(node.configFile, `${[...this.linesOf(node), ...settings].join('\n')}\n`)
  }

  /** Writes the files, but starts no node. */
  static async prepare(brokers: number, settings: readonly string[]): Promise<RackCluster> {
    return new RackCluster(await prepareCluster(RACKS.length + brokers), settings)
  }

  get nodes(): readonly ProcessNode[] {
    return [...this.controllers, ...this.brokers]
  }

  get bootstrap(): string[] {
    return this.brokers.filter(({ running }) => running).map(({ port }) => `127.0.0.1:${port}`)
  }

  rackOf(id: number): string {
    return RACKS[(id - 1) % RACKS.length] as string
  }

  /** The controller that took over last. */
  activeController(): ProcessNode {
    const termOf = (node: ProcessNode): number =>
      Number(node.lines().findLast(({ event }) => event === 'this node is the active controller')?.['term'] ?? -1)
    return this.controllers.toSorted((a, b) => termOf(b) - termOf(a))[0] as ProcessNode
  }

  /** The costs of the active controller since the previous call. */
  async costs(): Promise<Costs & { readonly controller: number }> {
    const running = this.controllers.filter((node) => node.running)
    const all = await Promise.all(running.map((node) => node.exchange<Costs>({}, 'costs')))
    const active = this.activeController()
    const costs = all[running.indexOf(active)]
    if (costs === undefined) throw new Error(`the active controller ${active.id} has exited; see ${active.logFile}`)
    return { ...costs, controller: active.id }
  }

  /** Kills every process, and deletes the files unless they are to be kept. */
  async stop({ keep }: { readonly keep: boolean }): Promise<void> {
    await this.cluster.close({ keep })
  }

  private linesOf(node: ProcessNode): readonly string[] {
    const { id, port, peerPort, data } = node
    const role = this.controllers.includes(node)
      ? ['process.roles=controller', `listeners=CONTROLLER://127.0.0.1:${peerPort}`]
      : [
          'process.roles=broker',
          `listeners=PLAINTEXT://127.0.0.1:${port},NODES://127.0.0.1:${peerPort}`,
          'peer.listener.name=NODES',
          `broker.rack=${this.rackOf(id)}`,
        ]
    return [
      ...role,
      `node.id=${id}`,
      `controller.quorum.voters=${this.controllers.map((voter) => `${voter.id}@127.0.0.1:${voter.peerPort}`).join(',')}`,
      'controller.listener.names=CONTROLLER',
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NODES:PLAINTEXT',
      `log.dirs=${data}`,
    ]
  }
}

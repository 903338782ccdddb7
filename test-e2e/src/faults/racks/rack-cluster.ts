import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { MAIN, MILLRACE, type NodeProgram } from '../../harness/cluster/node-program.ts'
import { NodeProcess } from '../../harness/cluster/process-cluster.ts'
import type { Costs } from './probe.ts'

export const RACKS = ['a', 'b', 'c'] as const
const FIRST_CONTROLLER = 1001

const PROBED: NodeProgram = {
  ...MILLRACE,
  command: (file) => [
    process.execPath,
    '--import',
    join(import.meta.dirname, 'probe.ts'),
    MAIN,
    'server',
    '--config',
    file,
  ],
}

/** A controller in each of three racks, and brokers that are spread over them, as processes on this machine. */
export class RackCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'millrace-racks-'))
  readonly controllers: readonly NodeProcess[]
  /** All brokers. The last one joins the cluster later. */
  readonly brokers: readonly NodeProcess[]

  private constructor(ports: readonly number[], settings: readonly string[]) {
    const nodes = Array.from({ length: ports.length / 3 }, (_, at) => {
      const [port = 0, peerPort = 0, httpPort = 0] = ports.slice(3 * at)
      const [id, program] = at < RACKS.length ? [FIRST_CONTROLLER + at, PROBED] : [at - RACKS.length + 1, MILLRACE]
      return new NodeProcess(id, { port, peerPort, httpPort }, this.directory, program)
    })
    this.controllers = nodes.slice(0, RACKS.length)
    this.brokers = nodes.slice(RACKS.length)
    for (const node of nodes) writeFileSync(node.configFile, `${[...this.linesOf(node), ...settings].join('\n')}\n`)
  }

  /** Writes the files, but starts no node. */
  static async prepare(brokers: number, settings: readonly string[]): Promise<RackCluster> {
    return new RackCluster(await freePorts(3 * (RACKS.length + brokers)), settings)
  }

  get nodes(): readonly NodeProcess[] {
    return [...this.controllers, ...this.brokers]
  }

  get bootstrap(): string[] {
    return this.brokers.filter(({ running }) => running).map(({ port }) => `127.0.0.1:${port}`)
  }

  rackOf(id: number): string {
    return RACKS[(id >= FIRST_CONTROLLER ? id - FIRST_CONTROLLER : id - 1) % RACKS.length] as string
  }

  /** The controller that took over last. */
  activeController(): NodeProcess {
    const termOf = (node: NodeProcess): number =>
      Number(node.lines().findLast(({ event }) => event === 'this node is the active controller')?.['term'] ?? -1)
    return this.controllers.toSorted((a, b) => termOf(b) - termOf(a))[0] as NodeProcess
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
    await Promise.all(this.nodes.map((node) => node.kill('SIGKILL')))
    if (keep) process.stderr.write(`the files and logs of the nodes are in ${this.directory}\n`)
    else rmSync(this.directory, { recursive: true, force: true })
  }

  private linesOf(node: NodeProcess): readonly string[] {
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

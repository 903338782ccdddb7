import { type Address, MillraceError, type World } from '@millrace/base'
import { productionWorld } from '@millrace/runtime'
import { ownResources } from '@millrace/runtime/cgroup'
import { type HttpEndpoint, type NodeConfig, protectedEndpoint } from '@millrace/server'
import { memoryArguments, memoryLimit, memoryPerProcess } from '../memory.ts'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../node-settings.ts'
import { signalExitCode, onShutdownSignal } from '../signals.ts'
import { MachineHealth } from './machine-health.ts'
import { type MachineNode, machineNodes, nodeCount } from './machine-nodes.ts'
import { NodeProcess } from './node-process.ts'

export interface ServerNodesOptions extends SettingsOptions {
  /** The number of nodes, or `auto`. */
  readonly nodes: string
  readonly pretty?: boolean
  /** The memory limit for all nodes together, in bytes. */
  readonly memory?: number
}

/**
 * Runs several nodes from one properties file as separate processes, because a process uses only one core. SIGUSR2
 * triggers a rolling restart.
 */
export async function serverNodes(options: ServerNodesOptions): Promise<void> {
  const config = loadConfig(options)
  const world = productionWorld({ logger: { pretty: options.pretty === true } })
  const { log } = world
  const count = nodeCount(options.nodes, config, { ...ownResources(), memoryBytes: memoryLimit(options.memory) })
  const supervisor = new Supervisor(options, machineNodes(config, count), world)
  await supervisor.listen(config)
  onShutdownSignal(
    (signal) => {
      log.info({ signal }, 'nodes stopping')
      void supervisor.stop().then(() => process.exit(0))
    },
    (signal) => {
      supervisor.kill()
      process.exit(signalExitCode(signal))
    },
  )
  process.on('SIGUSR2', () => void supervisor.restart())
  await supervisor.start()
}

function loadConfig(options: ServerNodesOptions): NodeConfig {
  const read = nodeSettings(options)
  if (read.config === null) throw invalidSettings(read, options.config)
  return read.config
}

class Supervisor {
  readonly nodes: readonly NodeProcess[]
  private readonly options: ServerNodesOptions
  private readonly world: World
  private readonly health: MachineHealth
  private endpoint: HttpEndpoint | null = null
  private restarting = false
  private stopped = false

  constructor(options: ServerNodesOptions, nodes: readonly MachineNode[], world: World) {
    this.options = options
    this.world = world
    const { config, override = [], pretty } = options
    const { ofNode, ofServer } = memoryArguments(memoryPerProcess(memoryLimit(options.memory), nodes.length))
    const args = [
      ...ofServer,
      ...(config === undefined ? [] : ['--config', config]),
      ...override.flatMap((setting) => ['--override', setting]),
      ...(pretty === true ? ['--pretty'] : []),
    ]
    this.nodes = nodes.map(
      (node) => new NodeProcess(node, { ofNode, args, world }, (code) => void this.giveUp(node.id, code)),
    )
    this.health = new MachineHealth(this.nodes)
  }

  /** Serves `http.listener`, with the configured TLS and authentication. */
  async listen(config: NodeConfig): Promise<void> {
    const { bind } = config.http as NonNullable<NodeConfig['http']>
    const next = await protectedEndpoint(this.world, config, (path, caller) => this.health.read(path, caller))
    await this.endpoint?.stop()
    this.endpoint = next
    await new Promise<Address>((resolve, reject) => {
      next.start(bind, (error, address) => (error === null ? resolve(address) : reject(error)))
    }).catch((cause: Error) => {
      throw new MillraceError('IO_FAILED', `The port ${bind.port} of http.listener cannot be used: ${cause.message}`, {
        cause,
        fix: 'Choose another port for http.listener.',
      })
    })
  }

  async start(): Promise<void> {
    for (const node of this.nodes) node.start()
    const ready = await Promise.all(this.nodes.map((node) => node.becomesReady()))
    if (ready.every(Boolean)) this.world.log.info({ nodes: this.nodes.map(({ node }) => node.id) }, 'all nodes ready')
  }

  async stop(): Promise<void> {
    this.stopped = true
    await Promise.all(this.nodes.map((node) => node.stop()))
  }

  kill(): void {
    for (const node of this.nodes) node.kill()
  }

  /**
   * Performs a rolling restart with the file's current settings. Each node's replicas must be in sync before the next
   * node stops.
   */
  async restart(): Promise<void> {
    if (this.restarting || this.stopped) return
    this.restarting = true
    try {
      const config = loadConfig(this.options)
      const settings = machineNodes(config, this.nodes.length)
      this.world.log.info({}, 'starting a rolling restart of the nodes')
      for (const [at, node] of this.nodes.entries()) {
        // Check all nodes again, because another node may have failed in the meantime.
        if (!(await this.allReady())) return
        await node.awaitCanStop()
        await node.stop()
        if (this.stopped) return
        node.node = settings[at] as MachineNode
        node.start()
      }
      // Reopen the HTTP listener, because the certificate in the file may have changed.
      await this.listen(config)
      if (await this.allReady()) this.world.log.info({}, 'all nodes were restarted')
    } catch (error) {
      this.world.log.error({ error }, 'cannot restart the nodes; they keep running with their current settings')
    } finally {
      this.restarting = false
    }
  }

  private async allReady(): Promise<boolean> {
    const ready = await Promise.all(this.nodes.map((node) => node.becomesReady()))
    return ready.every(Boolean)
  }

  /** Stops all nodes and exits, because one node cannot start. That node has already logged the reason. */
  private async giveUp(id: number, code: number): Promise<void> {
    if (this.stopped) return
    this.world.log.error({ node: id, code }, 'a node cannot start; stopping all nodes')
    await this.stop()
    process.exit(code === 0 ? 1 : code)
  }
}

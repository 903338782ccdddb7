import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { MillraceError } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'
import type { ChaosNode, Environment, FaultKind } from '../types.ts'

const runProgram = promisify(execFile)

const NOT_OWN = 'this requires nodes that millrace chaos has started itself'
const FOR_CONTAINERS: ReadonlySet<FaultKind> = new Set(['kill', 'pause', 'repeated-pauses', 'rolling-restart'])

export interface OwnClusterOptions {
  /** `host:port` of one or more brokers. */
  readonly bootstrap: readonly string[]
  /** The names of Docker containers, one for each node, that are killed, paused and restarted. */
  readonly containers?: readonly string[]
  /** The TLS and SASL options of the clients. */
  readonly connection?: Partial<ConnectionOptions>
}

/**
 * Wraps an existing cluster, which is left running afterwards. Without `containers`, the operator must inject the
 * faults. Rejects with `MillraceError` if a container is not running.
 */
export async function ownCluster({
  bootstrap,
  containers = [],
  connection = {},
}: OwnClusterOptions): Promise<Environment> {
  const nodes = containers.map((name, at) => new ContainerNode(at + 1, name))
  await Promise.all(nodes.map((node) => node.checkRunning()))
  return {
    name: 'own',
    nodes,
    bootstrap,
    connection,
    whyUnsupported: (kind) => (nodes.length > 0 && FOR_CONTAINERS.has(kind) ? null : NOT_OWN),
    links: () => Promise.resolve(),
    close: () => Promise.resolve(),
  }
}

/** A node in a container that the user created. Neither the container nor its files are ever deleted. */
class ContainerNode implements ChaosNode {
  readonly id: number
  readonly name: string
  running = true

  constructor(id: number, name: string) {
    this.id = id
    this.name = name
  }

  async checkRunning(): Promise<void> {
    const state = await this.docker('inspect', '--format', '{{.State.Status}}')
    if (state.trim() === 'running') return
    throw new MillraceError('REQUEST_REFUSED', `The container ${this.name} is not running: it is ${state.trim()}.`, {
      fix: 'Start all containers of the cluster first.',
    })
  }

  async start(): Promise<void> {
    await this.docker('start')
    this.running = true
  }

  async kill(): Promise<void> {
    this.running = false
    await this.docker('kill')
  }

  async stop(): Promise<void> {
    this.running = false
    // Raise Docker's ten-second timeout, because a controlled shutdown may take longer.
    await this.docker('stop', '--time', '40')
  }

  async pause(): Promise<void> {
    await this.docker('pause')
  }

  async resume(): Promise<void> {
    await this.docker('unpause')
  }

  readonly cutPower = impossible
  readonly fillDisk = impossible
  readonly hangDisk = impossible
  readonly delayDisk = impossible
  readonly wipe = impossible
  readonly damage = impossible
  readonly rot = impossible
  readonly shiftClock = impossible

  private async docker(...args: readonly string[]): Promise<string> {
    try {
      return (await runProgram('docker', [...args, this.name])).stdout
    } catch (error) {
      const { stderr = '', message } = error as { readonly stderr?: string; readonly message: string }
      throw new MillraceError('REQUEST_REFUSED', `docker ${args[0]} ${this.name} failed: ${stderr.trim() || message}`, {
        cause: error,
        fix: 'Check the names with "docker ps", and that you have permission to use Docker.',
      })
    }
  }
}

function impossible(): Promise<never> {
  return Promise.reject(new Error(NOT_OWN))
}

import { setTimeout as sleep } from 'node:timers/promises'
import { MillraceError } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'
import { ContainerNetwork } from '../faults/container-network.ts'
import { CommandError, run, tryRunSync } from '../nodes/commands.ts'
import { onExit } from '../nodes/exit.ts'
import { NETWORK, without } from '../nodes/machines.ts'
import type { ChaosNode, Environment, FaultKind } from '../types.ts'
import { Brokers } from './brokers.ts'

const NOT_OWN = 'this requires nodes that millrace chaos has started itself'
const FOR_CONTAINERS: readonly FaultKind[] = ['kill', 'pause', 'repeated-pauses', 'rolling-restart', ...NETWORK]
/** How long a container is paused to find its broker. Later attempts give slow brokers more time to respond. */
const IDENTIFY_MS = [500, 1_000, 3_000]
/** How long a broker may take to respond after its container has started. It then counts as up all the same. */
const START_MS = 120_000
const PROBE_MS = 1_000

export interface OwnClusterOptions {
  /** `host:port` of one or more brokers. */
  readonly bootstrap: readonly string[]
  /** The names of Docker containers, one for each node, into which faults are injected. */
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
  let cannotStop: string | null = null
  for (const name of containers)
    if ((await inspectRunning(name)).isRemovedOnExit)
      cannotStop = `the container ${name} was started with --rm, so stopping it would delete it`
  const cluster = { name: 'own', bootstrap, connection } as const
  const watched = { ...cluster, nodes: [], whyUnsupported: () => NOT_OWN, links: async () => {}, close: async () => {} }
  if (containers.length === 0) return watched
  await using brokers = new Brokers(bootstrap, connection)
  await brokers.discover()
  const names = new Map<number, string>()
  for (const name of containers) {
    const id = await identify(name, brokers)
    if (typeof id === 'string') return { ...watched, doubt: `The container ${name} is not one of the brokers: ${id}.` }
    if (names.has(id))
      return { ...watched, doubt: `The containers ${names.get(id)} and ${name} are both broker ${id}.` }
    names.set(id, name)
  }
  const network = new ContainerNetwork(names)
  const impossible = { ...(await network.impossible()), ...without(['kill', 'rolling-restart'], cannotStop) }
  const onStart = async (node: ContainerNode): Promise<void> => {
    await network.reapply()
    await using observer = new Brokers(bootstrap, connection)
    await waitForBroker(node, observer)
  }
  const nodes = [...names].map(([id, name]) => new ContainerNode(id, name, onStart))
  await Promise.all(nodes.map((node) => node.noteProcess()))
  return {
    ...cluster,
    nodes,
    whyUnsupported: (kind) => (FOR_CONTAINERS.includes(kind) ? (impossible[kind] ?? null) : NOT_OWN),
    links: (state) => network.links(state),
    close: () => network.links({}),
  }
}

async function inspectRunning(name: string): Promise<{ readonly isRemovedOnExit: boolean }> {
  const output = await docker('inspect', '--format', '{{.State.Status}} {{.HostConfig.AutoRemove}}', name)
  const [state, autoRemove] = output.trim().split(' ')
  if (state === 'running') return { isRemovedOnExit: autoRemove === 'true' }
  throw new MillraceError('REQUEST_REFUSED', `The container ${name} is not running: it is ${state}.`, {
    fix: 'Start all containers of the cluster first.',
  })
}

/**
 * Finds the broker that stops responding whenever the container is paused. Resolves with its ID, or with what happened
 * instead. Addresses would prove less, because ports may be published or proxied.
 */
async function identify(name: string, brokers: Brokers): Promise<number | string> {
  const container = new ContainerNode(0, name, async () => {})
  let silent = brokers.ids
  for (const [attempt, timeoutMs] of IDENTIFY_MS.entries()) {
    await container.pause()
    const silences = await Promise.all(silent.map((id) => brokers.silence(id, timeoutMs)))
    await container.resume()
    silent = silent.filter((_, at) => silences[at] !== null)
    const [id, other] = silent
    if (id === undefined) return 'all of them responded while it was paused'
    if ((await brokers.silence(id, 10_000)) !== null) return `broker ${id} did not respond when it was resumed`
    // One silence could be a coincidence.
    if (other === undefined && attempt > 0) return id
  }
  return `the brokers ${silent.join(', ')} all stopped responding while it was paused`
}

/** A broker may start long after its container. Until then, it must not count towards a majority. */
async function waitForBroker(node: ContainerNode, brokers: Brokers): Promise<void> {
  const late = AbortSignal.timeout(START_MS)
  while ((await brokers.silence(node.id, PROBE_MS)) !== null) {
    if (late.aborted || !node.running || (await node.hasCrashed())) return
    await sleep(PROBE_MS)
  }
}

/** A node in a container that the user created. Neither the container nor its files are ever deleted. */
class ContainerNode implements ChaosNode {
  readonly id: number
  readonly name: string
  /** The ID of the container's process, or null while a fault has stopped it. */
  private pid: string | null = null
  private readonly onStart: (node: ContainerNode) => Promise<void>
  /** Cancels what is undone if this process exits during a fault. */
  private readonly undoing = new Map<'start' | 'unpause', () => void>()

  constructor(id: number, name: string, onStart: (node: ContainerNode) => Promise<void>) {
    this.id = id
    this.name = name
    this.onStart = onStart
  }

  get running(): boolean {
    return this.pid !== null
  }

  async start(): Promise<void> {
    await this.undo('start')
    await this.noteProcess()
    await this.onStart(this)
  }

  async noteProcess(): Promise<void> {
    this.pid = await this.readPid()
  }

  /** Compares processes, because a restart policy may already have started the container again. */
  async hasCrashed(): Promise<boolean> {
    const { pid } = this
    return pid !== null && (await this.readPid()) !== pid && this.pid === pid
  }

  kill(): Promise<void> {
    return this.inject(['kill'], 'start')
  }

  stop(): Promise<void> {
    // Raise Docker's ten-second timeout, because a controlled shutdown may take longer.
    return this.inject(['stop', '--time', '40'], 'start')
  }

  pause(): Promise<void> {
    return this.inject(['pause'], 'unpause')
  }

  resume(): Promise<void> {
    return this.undo('unpause')
  }

  readonly cutPower = unsupported
  readonly fillDisk = unsupported
  readonly hangDisk = unsupported
  readonly delayDisk = unsupported
  readonly wipe = unsupported
  readonly damage = unsupported
  readonly rot = unsupported
  readonly shiftClock = unsupported

  private readPid(): Promise<string> {
    return docker('inspect', '--format', '{{.State.Pid}}', this.name)
  }

  private async inject(args: readonly string[], undo: 'start' | 'unpause'): Promise<void> {
    if (undo === 'start') this.pid = null
    const undoNow = (): boolean => tryRunSync(['docker', undo, this.name])
    if (!this.undoing.has(undo)) this.undoing.set(undo, onExit(undoNow))
    await docker(...args, this.name)
  }

  private async undo(command: 'start' | 'unpause'): Promise<void> {
    await docker(command, this.name)
    this.undoing.get(command)?.()
    this.undoing.delete(command)
  }
}

function docker(...args: readonly string[]): Promise<string> {
  return run(['docker', ...args]).catch((error: Error) => {
    throw new CommandError('REQUEST_REFUSED', error.message, {
      cause: error,
      fix: 'Check the names with "docker ps", and that you have permission to use Docker.',
    })
  })
}

function unsupported(): Promise<never> {
  return Promise.reject(new Error(NOT_OWN))
}

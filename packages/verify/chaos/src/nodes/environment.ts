import { assert, MillraceError, formatAddress } from '@millrace/base'
import { createClient } from '@millrace/client'
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Environment, FaultKind, NetworkState } from '../types.ts'
import { createContainers, whyNoContainers } from './containers.ts'
import { onExit } from './exit.ts'
import type { Machines } from './machines.ts'
import { createNamespaces, whyNoNamespaces } from './namespaces.ts'
import type { NodeSettings, ProcessNode } from './process-node.ts'
import { createProcesses } from './processes.ts'
import { nodeFiles } from './properties.ts'

type Kind = Exclude<Environment['name'], 'own'>

/** By default, the nodes run the current program in a new temporary directory. */
export interface EnvironmentOptions extends Partial<NodeSettings> {
  /** How the nodes are run. Default: the kind that supports the most faults on this machine. */
  readonly kind?: Kind
  /** The number of nodes. Each is controller and broker. */
  readonly nodes: number
  /** The container image. Default `millrace:local`. */
  readonly image?: string
}

/**
 * Creates the machines of a cluster without starting the nodes. The caller must start the nodes concurrently, because
 * one node alone cannot elect a controller.
 */
export async function createEnvironment(options: EnvironmentOptions): Promise<Cluster> {
  const kind = options.kind ?? (whyNoNamespaces() === null ? 'namespaces' : 'processes')
  const directory = createDirectory(options)
  const settings: NodeSettings = {
    directory,
    program: options.program ?? [process.execPath, process.argv[1] as string],
    nodeOptions: options.nodeOptions ?? [],
    overrides: options.overrides ?? [],
    hasSlowDevices: options.hasSlowDevices ?? false,
  }
  const owned = options.directory === undefined ? [directory] : nodeDirectories(directory, options.nodes)
  const removeFiles = (): void => {
    for (const path of owned) rmSync(path, { recursive: true, force: true, maxRetries: 10 })
  }
  try {
    return new Cluster(kind, await createMachines(kind, settings, options), { directory, removeFiles })
  } catch (error) {
    removeFiles()
    throw error
  }
}

function nodeDirectories(directory: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => nodeFiles(directory, at + 1).directory)
}

function createDirectory({ directory, nodes }: EnvironmentOptions): string {
  if (directory === undefined) return mkdtempSync(join(tmpdir(), 'millrace-chaos-'))
  const path = resolve(directory)
  const used = nodeDirectories(path, nodes).find((node) => existsSync(node))
  if (used !== undefined)
    throw new MillraceError('CONFIG_INVALID', `${used} contains the files of an earlier run.`, {
      fix: 'Delete it, or choose another directory.',
    })
  mkdirSync(path, { recursive: true })
  return path
}

async function createMachines(kind: Kind, settings: NodeSettings, options: EnvironmentOptions): Promise<Machines> {
  const { nodes, image = 'millrace:local' } = options
  if (kind === 'processes') return createProcesses(nodes, settings)
  const reason = kind === 'namespaces' ? whyNoNamespaces() : whyNoContainers(image)
  if (reason !== null) throw new MillraceError('CONFIG_INVALID', `The nodes cannot run in ${kind}: ${reason}.`)
  return kind === 'namespaces' ? createNamespaces(nodes, settings) : createContainers(nodes, settings, image)
}

function keepsFiles(): boolean {
  return process.env['MILLRACE_KEEP'] !== undefined
}

interface ClusterFiles {
  readonly directory: string
  readonly removeFiles: () => void
}

/** An environment whose nodes this process runs. They are killed and removed if it exits without closing them. */
export class Cluster implements Environment, AsyncDisposable {
  readonly name: Kind
  readonly nodes: readonly ProcessNode[]
  readonly directory: string
  private readonly machines: Machines
  private readonly removeFiles: () => void
  private readonly closed: () => void

  constructor(name: Kind, machines: Machines, { directory, removeFiles }: ClusterFiles) {
    this.name = name
    this.nodes = machines.nodes
    this.directory = directory
    this.machines = machines
    this.removeFiles = removeFiles
    this.closed = onExit(() => {
      machines.remove()
      if (!keepsFiles()) removeFiles()
    })
  }

  get bootstrap(): string[] {
    return this.nodes.map(formatAddress)
  }

  node(id: number): ProcessNode {
    const node = this.nodes[id - 1]
    assert(node !== undefined, `there is no node ${id}`)
    return node
  }

  /** Starts all stopped nodes, and resolves when the cluster has all brokers. */
  async startAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()))
    await using client = createClient({ bootstrap: this.bootstrap })
    await client.admin.waitForBrokers(this.nodes.length)
  }

  whyUnsupported(kind: FaultKind): string | null {
    return this.machines.impossible[kind] ?? null
  }

  links(state: NetworkState): Promise<void> {
    return this.machines.links(state)
  }

  /** With `keep`, or the variable MILLRACE_KEEP, the files remain. */
  async close({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
    this.machines.remove()
    if (!keep && !keepsFiles()) this.removeFiles()
    this.closed()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

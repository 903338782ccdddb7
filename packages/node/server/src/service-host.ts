import { type Address, formatAddress, type Exposition, type World } from '@millrace/base'
import type { Broker } from '@millrace/broker'
import type { Client } from '@millrace/client'
import type { ChangeRecord } from '@millrace/kafka-api'
import type { NodeCopies } from '@millrace/migration'
import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { NodeCluster } from './cluster/node-cluster.ts'
import type { HealthReason } from './http/health.ts'
import { tieringModule } from './lazy-modules.ts'
import { NodeMigration, type NodeMigrationDeps } from './migration/node-migration.ts'
import { SourceIdentity } from './migration/source-identity.ts'
import type { NodeConfig } from './node-config.ts'
import { NodeScheduler } from './scheduler/node-scheduler.ts'
import type { NodeTiering } from './tiering/node-tiering.ts'
import type { TieringNode } from './tiering/snapshots.ts'

/** An HTTP server inside of a node that uses the cluster as a client, such as its schema registry. */
export interface NodeService {
  /** What the operator should know; the node is ready all the same. */
  readonly problems?: readonly HealthReason[]
  metrics?(into: Exposition): void
  stop(): Promise<void>
}

export interface ServiceDeps {
  readonly world: World
  readonly at: Address
  readonly openCluster: () => Promise<NodeCluster>
  /** Receives the changes made through the service, for the audit log; null if that is disabled. */
  readonly changed: ((record: ChangeRecord) => void) | null
}

interface ServiceKind {
  readonly name: string
  readonly reason: HealthReason['reason']
  /** Most nodes do not need the packages of the service. */
  readonly load: () => Promise<{ start(deps: ServiceDeps): Promise<NodeService> }>
}

const REGISTRY: ServiceKind = {
  name: 'schema registry',
  reason: 'schema-registry',
  load: async () => (await import('./registry/node-registry.ts')).NodeRegistry,
}
const CONSOLE: ServiceKind = {
  name: 'console',
  reason: 'console',
  load: async () => (await import('./console/node-console.ts')).NodeConsole,
}

interface StartDeps extends Omit<ServiceDeps, 'at'> {
  readonly broker: Broker
  /** Opens a client of the cluster from which topics are copied, instead of `migration.source.config`. */
  readonly openSource: (() => Promise<Client>) | undefined
}

/** The embedded services of a node: HTTP servers other than the operator endpoint, topic mirroring and the scheduler. They never block startup or shutdown. */
export class ServiceHost {
  /** Null before the node serves. */
  scheduler: NodeScheduler | null = null
  private readonly slots: readonly ServiceSlot[]
  private readonly sourceFile: string | undefined
  private tiering: NodeTiering | null = null
  private mirrors: NodeMigration | null = null
  private identity: SourceIdentity | null = null
  private isStopped = false

  constructor({ registry, console, properties }: Pick<NodeConfig, 'registry' | 'console' | 'properties'>) {
    this.sourceFile = properties.get('migration.source.config')
    this.slots = [
      ...(registry === null ? [] : [new ServiceSlot(REGISTRY, registry)]),
      ...(console === null ? [] : [new ServiceSlot(CONSOLE, console)]),
    ]
  }

  /** The topics that this node mirrors; null before it serves. */
  get migration(): NodeCopies | null {
    return this.mirrors?.view() ?? null
  }

  /** The id of the cluster from which topics are copied; null if it is not known. */
  sourceClusterId(): string | null {
    return this.identity?.clusterId() ?? null
  }

  /** To be called before clients come, because they would have to wait meanwhile. */
  async load(): Promise<void> {
    await Promise.all(this.slots.map((slot) => slot.load()))
  }

  /** For a broker with a bucket, before clients come. */
  async addTiering(node: TieringNode): Promise<NodeTiering> {
    return (this.tiering = new (await tieringModule.get()).NodeTiering(node))
  }

  /** To be called when the node serves, because they use the cluster. */
  start({ world, broker, openCluster, changed, openSource: given }: StartDeps): void {
    for (const slot of this.slots) slot.start({ world, openCluster, changed })
    // A node can become ready while it stops.
    if (this.isStopped) return
    const { openSource, sourceVersion } =
      given === undefined ? sourceFromFile(this.sourceFile) : { openSource: given, sourceVersion: null }
    if (openSource !== null) this.identity = new SourceIdentity(world.clock, openSource)
    const fetchedBytes = (): number => broker.status().counters.fetchedBytes
    this.mirrors = new NodeMigration({
      world,
      broker: broker.context,
      openCluster,
      fetchedBytes,
      openSource,
      sourceVersion,
    })
    this.mirrors.start()
    this.tiering?.start()
    this.scheduler = new NodeScheduler({ world, broker, openCluster })
  }

  get problems(): readonly HealthReason[] {
    return [...this.slots, this.mirrors, this.tiering, this.scheduler].flatMap((part) => part?.problems ?? [])
  }

  metrics(into: Exposition): void {
    for (const slot of this.slots) slot.metrics(into)
    this.tiering?.metrics(into)
    this.scheduler?.metrics(into)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all([
      ...this.slots.map((slot) => slot.stop()),
      this.mirrors?.stop(),
      this.identity?.stop(),
      this.tiering?.stop(),
      this.scheduler?.stop(),
    ])
  }
}

class ServiceSlot {
  private readonly kind: ServiceKind
  private readonly at: Address
  private starting: Promise<void> = Promise.resolve()
  private running: NodeService | null = null
  private failure: string | null = null
  private isStopped = false

  constructor(kind: ServiceKind, at: Address) {
    this.kind = kind
    this.at = at
  }

  async load(): Promise<void> {
    await this.kind.load().catch(() => undefined)
  }

  start(deps: Omit<ServiceDeps, 'at'>): void {
    if (!this.isStopped) this.starting = this.launch(deps)
  }

  get problems(): readonly HealthReason[] {
    const { name, reason } = this.kind
    if (this.failure === null) return this.running?.problems ?? []
    return [{ reason, message: `This node runs without its ${name}: ${this.failure}` }]
  }

  metrics(into: Exposition): void {
    this.running?.metrics?.(into)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await this.starting
    await this.running?.stop()
  }

  private async launch({ world, openCluster, changed }: Omit<ServiceDeps, 'at'>): Promise<void> {
    const { at } = this
    try {
      this.running = await (await this.kind.load()).start({ world, at, openCluster, changed })
    } catch (error) {
      const { message, fix = '' } = error as Error & { readonly fix?: string }
      this.failure = `${message} ${fix}`.trim()
      world.log.error({ at: formatAddress(at), error }, `this node runs without its ${this.kind.name}`)
    }
  }
}

/** How to reach the source that this file of client settings describes. Each call reads the file, and those that it names. */
function sourceFromFile(file: string | undefined): Pick<NodeMigrationDeps, 'openSource' | 'sourceVersion'> {
  const path = file?.trim() ?? ''
  if (path === '') return { openSource: null, sourceVersion: null }
  return {
    async openSource() {
      const { connectionOptions, createClient } = await import('@millrace/client')
      return createClient({ clientId: 'millrace-migration', ...(await connectionOptions(path)) })
    },
    async sourceVersion() {
      const { connectionOptions } = await import('@millrace/client')
      // The options have the certificates. Only the text has the secrets that they keep in functions.
      return hash('sha256', JSON.stringify(await connectionOptions(path)) + (await readFile(path, 'utf8')))
    },
  }
}

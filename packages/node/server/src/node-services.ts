import { type Address, addressText, type Exposition, type World } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { Client } from '@millrace/client'
import type { ChangeRecord } from '@millrace/kafka-api'
import type { NodeCluster } from './cluster/node-cluster.ts'
import type { HealthReason } from './http/health.ts'
import type { NodeCopies } from '@millrace/migration'
import { NodeMigration } from './migration/node-migration.ts'
import { sourceIn } from './migration/source-file.ts'
import { SourceIdentity } from './migration/source-identity.ts'
import type { NodeConfig } from './node-config.ts'
import { tieringModule } from './inside.ts'
import type { NodeTiering } from './tiering/node-tiering.ts'
import type { TieringNode } from './tiering/snapshots.ts'

/** An HTTP server inside of a node that uses the cluster as a client, such as its schema registry. */
export interface NodeService {
  /** What the operator should know; the node is ready all the same. */
  readonly problems?: readonly HealthReason[]
  metrics?(into: Exposition): void
  stop(): Promise<void>
}

export interface ServiceParts {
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
  readonly load: () => Promise<{ start(parts: ServiceParts): Promise<NodeService> }>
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

interface StartParts extends Omit<ServiceParts, 'at'> {
  readonly broker: BrokerContext
  readonly fetchedBytes: () => number
  /** Opens a client of the cluster from which topics are copied, instead of `migration.source.config`. */
  readonly openSource: (() => Promise<Client>) | undefined
}

/** The embedded services of a node: HTTP servers other than the operator endpoint, and topic mirroring. They never block startup or shutdown. */
export class NodeServices {
  private readonly places: readonly ServicePlace[]
  private readonly sourceFile: string | undefined
  private tiering: NodeTiering | null = null
  private copies: NodeMigration | null = null
  private identity: SourceIdentity | null = null
  private isStopped = false

  constructor({ registry, console, properties }: Pick<NodeConfig, 'registry' | 'console' | 'properties'>) {
    this.sourceFile = properties.get('migration.source.config')
    this.places = [
      ...(registry === null ? [] : [new ServicePlace(REGISTRY, registry)]),
      ...(console === null ? [] : [new ServicePlace(CONSOLE, console)]),
    ]
  }

  /** The topics that this node copies; null before it serves. */
  get migration(): NodeCopies | null {
    return this.copies?.view() ?? null
  }

  /** The id of the cluster from which topics are copied; null if it is not known. */
  sourceClusterId(): string | null {
    return this.identity?.clusterId() ?? null
  }

  /** To be called before clients come, because they would have to wait meanwhile. */
  async load(): Promise<void> {
    await Promise.all(this.places.map((place) => place.load()))
  }

  /** For a broker with a bucket, before clients come. */
  async addTiering(node: TieringNode): Promise<NodeTiering> {
    return (this.tiering = new (await tieringModule.get()).NodeTiering(node))
  }

  /** To be called when the node serves, because they use the cluster. */
  start({ broker, fetchedBytes, openSource, ...parts }: StartParts): void {
    for (const place of this.places) place.start(parts)
    // A node can become ready while it stops.
    if (this.isStopped) return
    const source = openSource === undefined ? sourceIn(this.sourceFile) : { openSource, sourceVersion: null }
    if (source.openSource !== null) this.identity = new SourceIdentity(parts.world.clock, source.openSource)
    this.copies = new NodeMigration({ ...parts, broker, fetchedBytes, ...source })
    this.copies.start()
    this.tiering?.start()
  }

  get problems(): readonly HealthReason[] {
    return [...this.places, this.copies, this.tiering].flatMap((part) => part?.problems ?? [])
  }

  metrics(into: Exposition): void {
    for (const place of this.places) place.metrics(into)
    this.tiering?.metrics(into)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all([
      ...this.places.map((place) => place.stop()),
      this.copies?.stop(),
      this.identity?.stop(),
      this.tiering?.stop(),
    ])
  }
}

class ServicePlace {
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

  start(parts: Omit<ServiceParts, 'at'>): void {
    if (!this.isStopped) this.starting = this.startIt(parts)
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

  private async startIt(parts: Omit<ServiceParts, 'at'>): Promise<void> {
    const { at } = this
    try {
      this.running = await (await this.kind.load()).start({ ...parts, at })
    } catch (error) {
      const { message, fix = '' } = error as Error & { readonly fix?: string }
      this.failure = `${message} ${fix}`.trim()
      parts.world.log.error({ at: addressText(at), error }, `this node runs without its ${this.kind.name}`)
    }
  }
}

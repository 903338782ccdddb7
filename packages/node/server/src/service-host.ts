import type { Exposition } from '@millrace/base'
import type { Broker } from '@millrace/broker'
import type { Client } from '@millrace/client'
import { recoveringNode } from '@millrace/metadata'
import type { NodeCopies } from '@millrace/migration'
import type { NodeTiering, Reopening, TieringNode } from '@millrace/restore'
import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { HealthReason } from './http/health.ts'
import { clusterModule, httpServicesModule, tieringModule } from './lazy-modules.ts'
import { NodeMigration, type NodeMigrationDeps } from './migration/node-migration.ts'
import { SourceIdentity } from './migration/source-identity.ts'
import type { NodeConfig } from './node-config.ts'
import { NodeScheduler } from './scheduler/node-scheduler.ts'
import type { HttpServiceHost, HttpServiceHostDeps } from './services/http-services.ts'
import { NodeValidator, type ValidatorDeps } from './validation/node-validator.ts'

interface StartDeps extends Omit<HttpServiceHostDeps, 'config'> {
  readonly broker: Broker
  /** Opens a client for the source cluster of a migration, overriding `migration.source.config`. */
  readonly openSource: (() => Promise<Client>) | undefined
}

/**
 * Hosts the embedded services of a node: the schema registry, the console, topic mirroring and the scheduler. These
 * services never block the node's startup or shutdown.
 */
export class ServiceHost {
  /** The scheduler, or null until the node serves clients. */
  scheduler: NodeScheduler | null = null
  /** The schema validator, or null on a controller-only node. */
  validator: NodeValidator | null = null
  private readonly config: HttpServiceHostDeps['config']
  private readonly sourceFile: string | undefined
  private http: HttpServiceHost | null = null
  private listening: Promise<void> | null = null
  private tiering: NodeTiering | null = null
  private reopening: Pick<Reopening, 'problem' | 'stop'> | null = null
  private mirrors: NodeMigration | null = null
  private identity: SourceIdentity | null = null
  private isStopped = false

  constructor({ registry, console, properties }: Pick<NodeConfig, 'registry' | 'console' | 'properties'>) {
    this.sourceFile = properties.get('migration.source.config')
    this.config = { registry, console }
  }

  /** The topics that this node mirrors, or null until the node has begun to serve clients. */
  get migration(): NodeCopies | null {
    return this.mirrors?.view() ?? null
  }

  /** Returns the ID of the migration's source cluster, or null if it is unknown. */
  sourceClusterId(): string | null {
    return this.identity?.clusterId() ?? null
  }

  /** Loads the services' modules. Call it before serving clients, because loading would delay their requests. */
  async load(): Promise<void> {
    if (this.hasHttpServices) await Promise.all([httpServicesModule.get(), clusterModule.get()])
  }

  /** Whether the node accepts connections for its schema registry. Call it once the node is ready. */
  async hasRegistry(): Promise<boolean> {
    await this.listening
    return this.http?.hasRegistry ?? false
  }

  /** Sets up restores and snapshots on a broker with remote storage. Call it before serving clients. */
  async addTiering(node: TieringNode): Promise<NodeTiering> {
    return (this.tiering = new (await tieringModule.get()).NodeTiering(node))
  }

  /** Sets up schema validation. Call it before serving clients. */
  addValidator(deps: ValidatorDeps): NodeValidator {
    return (this.validator = new NodeValidator(deps))
  }

  /** Starts the services. They are clients of the cluster, so call this once the node is serving. */
  start({ world, broker, openCluster, changed, supervisor, openSource: given }: StartDeps): void {
    // Start nothing if the node became ready during shutdown.
    if (this.isStopped) return
    if (this.hasHttpServices)
      this.listening = this.listen({ world, config: this.config, openCluster, changed, supervisor })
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
    const { image, config } = broker.context
    if (recoveringNode(image) === config.nodeId) void this.reopen({ broker, openCluster })
    this.scheduler = new NodeScheduler({ world, broker, openCluster })
  }

  /** Why a recovered cluster still refuses clients, or null if this node is not ending a recovery. */
  get recoveryProblem(): string | null {
    return this.reopening?.problem ?? null
  }

  get problems(): readonly HealthReason[] {
    return [this.http, this.mirrors, this.tiering, this.scheduler, this.validator].flatMap(
      (part) => part?.problems ?? [],
    )
  }

  metrics(into: Exposition): void {
    this.http?.metrics(into)
    this.tiering?.metrics(into)
    this.scheduler?.metrics(into)
    this.validator?.metrics(into)
  }

  /** Stops all services except the validator, which the broker needs for as long as it leads partitions. */
  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all([
      this.listening?.then(() => this.http?.stop()),
      this.mirrors?.stop(),
      this.identity?.stop(),
      this.tiering?.stop(),
      this.reopening?.stop(),
      this.scheduler?.stop(),
    ])
  }

  private get hasHttpServices(): boolean {
    return this.config.registry !== null || this.config.console !== null
  }

  private async reopen(node: Omit<TieringNode, 'tiering'>): Promise<void> {
    this.reopening = { problem: 'The node is ending a recovery.', stop: () => Promise.resolve() }
    const { Reopening } = await tieringModule.get()
    if (!this.isStopped) await (this.reopening = new Reopening(node, node.broker.tiering)).run()
  }

  private async listen(deps: HttpServiceHostDeps): Promise<void> {
    this.http = new (await httpServicesModule.get()).HttpServiceHost(deps)
    await this.http.start()
  }
}

/**
 * Returns the functions that connect to the source cluster described by a client settings file. Each call rereads that
 * file and the files it refers to.
 */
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
      // Hash both the parsed options and the file's text, because neither reveals every change. Only the options
      // include the contents of certificates. Some secrets appear only in the text, because the options hold them in
      // functions, which JSON omits.
      return hash('sha256', JSON.stringify(await connectionOptions(path)) + (await readFile(path, 'utf8')))
    },
  }
}

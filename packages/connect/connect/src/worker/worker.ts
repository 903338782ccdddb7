import type { Logger } from '@millrace/base'
import type { Client, Producer } from '@millrace/client'
import { Connections } from '../connections.ts'
import type { Connector } from '../connector.ts'
import { WorkerDenials } from '../denials.ts'
import { pause } from '../pause.ts'
import { RestServer } from '../rest/rest-server.ts'
import { createEffectiveConfig, type EffectiveConfig } from '../settings/effective-config.ts'
import { hasSecretName } from '../settings/redaction.ts'
import { SECRETS } from '../settings/secrets.ts'
import type { WorkerConfig } from '../settings/worker-config.ts'
import { ConfigStore, type RestartRequest } from '../state/config-store.ts'
import { OffsetStore } from '../state/offset-store.ts'
import { type Status, StatusStore } from '../state/status-store.ts'
import type { TopicLogSettings } from '../state/topic-log.ts'
import { MemoryBudget } from '../tasks/memory-budget.ts'
import { Assignments } from './assignments.ts'
import { LogLevels } from '../settings/log-levels.ts'
import { Planner } from './planner.ts'
import { Plugins } from '../plugins.ts'
import { TaskRunner } from './task-runner.ts'

export interface WorkerOptions {
  readonly config: WorkerConfig
  readonly log: Logger
  /** Connectors to offer in addition to the built-in and installed ones. */
  readonly connectors?: readonly Connector[]
  /**
   * Called when the worker cannot continue, for example because its group contains Kafka Connect workers. Its tasks
   * have already stopped. By default, the error is logged.
   */
  readonly failed?: (error: Error) => void
}

/**
 * The state that a worker has read from its internal topics, and the objects that write to those topics. All of it must
 * be rebuilt after a cluster restore.
 */
interface WorkerState {
  readonly producer: Producer
  readonly configs: ConfigStore
  readonly statuses: StatusStore
  readonly offsets: OffsetStore
  readonly planner: Planner
  isOutdated: boolean
}

const RELOAD_RETRY_MS = 1_000

/** A worker: it runs its share of the connectors' tasks, and serves Kafka Connect's REST API. */
export class Worker implements AsyncDisposable {
  /** The client for the worker's own group and internal topics. */
  readonly client: Client
  readonly connections: Connections
  readonly denials: WorkerDenials
  readonly config: WorkerConfig
  readonly log: Logger
  readonly levels = new LogLevels()
  readonly plugins: Plugins
  /** The secrets to redact in errors. */
  readonly secrets = SECRETS
  readonly effectiveConfig: EffectiveConfig
  readonly budget: MemoryBudget
  private readonly rest: RestServer
  private readonly failed: (error: Error) => void
  private state: WorkerState
  private assignments_: Assignments | null = null
  private url_ = ''
  private hasFailed_ = false
  private stopping: Promise<void> | null = null

  constructor({ config, log, connectors = [], failed }: WorkerOptions, connections: Connections) {
    this.config = config
    for (const [key, value] of Object.entries(config.properties)) if (hasSecretName(key)) this.secrets.add(value)
    this.log = this.levels.logger('org.apache.kafka.connect.runtime', this.secrets.logger(log))
    this.failed = failed ?? ((error) => this.log.error({ error }, 'worker failed'))
    this.connections = connections
    this.client = connections.client
    this.denials = new WorkerDenials(this.log)
    const onlyPaths = config['plugin.discovery'] === 'only_path'
    this.plugins = new Plugins(connectors, config['plugin.path'], this.log, { onlyPaths })
    this.effectiveConfig = createEffectiveConfig(config, this.secrets)
    this.budget = new MemoryBudget(config['memory.bytes'])
    this.state = this.createState()
    this.rest = new RestServer(this, connections.authenticator())
  }

  get configs(): ConfigStore {
    return this.state.configs
  }

  get statuses(): StatusStore {
    return this.state.statuses
  }

  get offsets(): OffsetStore {
    return this.state.offsets
  }

  /** Whether the worker has started to join its group, and can serve requests. */
  get isReady(): boolean {
    return this.assignments_ !== null && !this.state.isOutdated
  }

  /** Whether the worker has left its group because of an error, and no longer runs tasks. */
  get hasFailed(): boolean {
    return this.hasFailed_
  }

  /** The assignment of tasks to this worker and the other workers. */
  get assignments(): Assignments {
    return this.assignments_ as Assignments
  }

  /** The advertised URL of this worker's REST API. */
  get url(): string {
    return this.url_
  }

  /** Resolves when the worker is a member of its group and serves the REST API. */
  async start(): Promise<void> {
    await loadState(this.state)
    this.url_ = await this.rest.listen()
    await this.join()
  }

  private createState(): WorkerState {
    const { client, config, connections, denials, log, plugins, effectiveConfig, secrets } = this
    const producer = client.producer({ lingerMs: 0 })
    const deps = { client, producer, log, denials, restored: () => void this.reload(state) }
    const configs = new ConfigStore(topicSettings(config, 'config'), deps)
    const statuses = new StatusStore(topicSettings(config, 'status'), deps)
    const offsets = new OffsetStore(topicSettings(config, 'offset'), deps)
    const planner = new Planner({
      ...deps,
      connections,
      config,
      configs,
      statuses,
      plugins,
      effectiveConfig,
      secrets,
      reporter: () => this.reporter,
      everyoneHasSeen: (offset) => this.assignments.everyoneHasSeen(offset),
    })
    const state: WorkerState = { producer, configs, statuses, offsets, planner, isOutdated: false }
    return state
  }

  /**
   * Reloads all state from the internal topics after a cluster restore. If a source kept its offsets from before the
   * restore, it would never resend the records that the restore removed. Never rejects.
   */
  private async reload(outdated: WorkerState): Promise<void> {
    if (outdated !== this.state || !this.isReady) return
    outdated.isOutdated = true
    this.log.warn({}, 'the cluster was restored: stopping all tasks, and reloading connectors and offsets')
    await Promise.allSettled([discardState(outdated), this.assignments.close()])
    while (this.stopping === null) {
      const state = this.createState()
      try {
        await loadState(state)
        if (this.stopping !== null) return await discardState(state)
        this.state = state
        // A failure to join is reported through `failed`.
        return await this.join().catch(() => undefined)
      } catch (error) {
        this.log.warn({ error }, 'cannot reload connectors and offsets, retrying')
        await discardState(state)
        await pause(RELOAD_RETRY_MS)
      }
    }
  }

  private async join(): Promise<void> {
    const { state } = this
    this.hasFailed_ = false
    const onRebalance = Promise.withResolvers<void>()
    this.assignments_ = new Assignments({
      client: this.client,
      config: this.config,
      configs: this.configs,
      log: this.log,
      denials: this.denials,
      url: this.url_,
      createRunner: (connector, task, mayWrite) =>
        this.createRunner(connector, task, () => !state.isOutdated && mayWrite()),
      onRebalance: (isLeader, generation) => {
        onRebalance.resolve()
        if (state.isOutdated) return
        // Check for a cluster restore. A restore always causes a rebalance, so even a worker without tasks detects it
        // here.
        state.configs.topic.checkHistory().catch(() => undefined)
        this.statuses.setGeneration(generation)
        this.state.planner.lead(isLeader)
      },
      failed: (error) => {
        onRebalance.reject(error)
        this.hasFailed_ = true
        this.failed(this.secrets.redactError(error) as Error)
      },
    })
    this.configs.listen({
      changed: (connector) => {
        this.state.planner.changed(connector)
        void this.assignments.refresh()
      },
      committed: () => void this.assignments.refresh(),
      restart: (request) => this.restart(request),
      level: (logger, level) => void this.levels.set(logger, level as Parameters<LogLevels['set']>[1]),
    })
    await this.assignments.refresh()
    await onRebalance.promise
    this.log.info({ url: this.url_, group: this.config['group.id'] }, 'worker ready')
  }

  /** Reconfigures a connector's tasks. Does nothing unless this worker is the leader. */
  plan(connector: string): void {
    this.state.planner.changed(connector)
  }

  /** Stops the tasks, commits what they have done, and leaves the group. Never rejects. */
  stop(): Promise<void> {
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  private async shutDown(): Promise<void> {
    this.state.planner.lead(false)
    await this.assignments_?.close()
    await this.rest.close()
    await Promise.all([this.configs, this.statuses, this.offsets].map(({ topic }) => topic.close()))
    this.denials.close()
    await this.connections.close()
  }

  private get reporter(): Pick<Status, 'worker_id' | 'generation'> {
    return { worker_id: new URL(this.url_).host, generation: this.assignments.generation }
  }

  private createRunner(connector: string, task: number, mayWrite: () => boolean): TaskRunner {
    const { client, config, connections, plugins, effectiveConfig, secrets, configs, offsets, statuses, budget } = this
    const name = `${connector}-${task}`
    const log = this.levels.logger('org.apache.kafka.connect.tasks', this.log).child({ connector, task })
    return new TaskRunner({
      connector,
      task,
      log,
      resources: { client, config, connections, plugins, effectiveConfig, secrets, configs, offsets, statuses, budget },
      mayWrite,
      reporter: () => this.reporter,
      report: (status) =>
        this.denials
          .write(`task ${name}`, () => this.putStatus(connector, task, status))
          .catch((error: unknown) => {
            if (this.stopping === null) log.warn({ error, status: status.state }, `status of ${name} cannot be written`)
          }),
      usedTopic: (topic) => this.track(topic, connector, task),
      requestTaskConfigs: () => this.rest.requestPlan(connector),
    })
  }

  /** Writes a task's status, or deletes it if the connector no longer exists. */
  private async putStatus(connector: string, task: number, status: Status): Promise<void> {
    if (this.state.isOutdated) return
    await this.configs.topic.readToEnd()
    const isDeleted = this.configs.get(connector) === null
    await this.statuses.putTask(connector, task, isDeleted ? null : this.secrets.redactStatus(status))
  }

  private track(topic: string, connector: string, task: number): void {
    if (!this.config['topic.tracking.enable'] || this.statuses.topicsOf(connector).includes(topic)) return
    this.denials
      .write(`topic ${topic} ${connector}`, () => this.statuses.putTopic(topic, { connector, task }))
      .catch((error: unknown) => this.log.warn({ error, topic }, 'cannot record the active topic of a connector'))
  }

  private restart({ connector, includeTasks, onlyFailed }: RestartRequest): void {
    const isWanted = (state: string | undefined): boolean => !onlyFailed || state === 'FAILED'
    if (isWanted(this.statuses.connector(connector)?.state)) this.state.planner.changed(connector)
    if (!includeTasks) return
    for (const own of this.assignments.tasks)
      if (own.connector === connector && isWanted(own.runner.state)) own.runner.restart()
  }
}

async function loadState({ configs, statuses, offsets }: WorkerState): Promise<void> {
  await Promise.all([configs, statuses, offsets].map(({ topic }) => topic.start()))
  // Do not wait for the offsets topic here: an open transaction from a killed worker could block the read. Code that
  // needs an offset reads that topic to its end first.
  await Promise.all([configs.topic.readToEnd(), statuses.load()])
}

async function discardState({ producer, planner, configs, statuses, offsets }: WorkerState): Promise<void> {
  planner.lead(false)
  const closing = [configs, statuses, offsets].map(({ topic }) => topic.close())
  await Promise.allSettled([producer.close({ timeoutMs: 0 }), ...closing])
}

function topicSettings(config: WorkerConfig, kind: 'config' | 'offset' | 'status'): TopicLogSettings {
  const prefix = `${kind}.storage.`
  const own = Object.entries(config.properties).filter(([key]) => key.startsWith(prefix))
  const known = ['topic', 'partitions', 'replication.factor']
  return {
    topic: config[`${kind}.storage.topic`],
    isOrdered: kind === 'config',
    partitions: kind === 'config' ? 1 : config[`${kind}.storage.partitions`],
    replicationFactor: config[`${kind}.storage.replication.factor`],
    configs: Object.fromEntries(
      own.map(([key, value]) => [key.slice(prefix.length), value]).filter(([key = '']) => !known.includes(key)),
    ),
  }
}

/** Starts a worker. Rejects if it cannot read its topics or join its group. */
export async function startWorker(options: WorkerOptions): Promise<Worker> {
  let worker: Worker | null = null
  try {
    worker = new Worker(options, await Connections.read(options.config))
    await worker.start()
    return worker
  } catch (error) {
    await worker?.stop()
    throw SECRETS.redactError(error)
  }
}

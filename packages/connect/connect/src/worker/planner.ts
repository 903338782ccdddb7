import type { Logger } from '@millrace/base'
import { type Client, isAccessError } from '@millrace/client'
import type { Connector, Properties } from '../connector.ts'
import { DENIED_BACKOFF_MAX_MS, type WorkerDenials } from '../denials.ts'
import { COMMON_KEYS, keysWithoutEffect } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import { checkProblems } from '../settings/problems.ts'
import type { ConfigStore, StoredConnector } from '../state/config-store.ts'
import type { Status, StatusStore } from '../state/status-store.ts'
import { backoffAfter } from '../tasks/retry.ts'
import { connectorClassName } from '../plugins.ts'
import { keepSinkOffsets } from './paused-sink.ts'
import type { WorkerServices } from './task-context.ts'
import { formatTrace } from './task-runner.ts'

export interface PlannerDeps extends WorkerServices {
  readonly client: Client
  readonly configs: ConfigStore
  readonly statuses: StatusStore
  readonly log: Logger
  readonly denials: WorkerDenials
  /** Returns the worker ID and group generation to include in status reports. */
  readonly reporter: () => Pick<Status, 'worker_id' | 'generation'>
  /** Resolves when every worker has read the config topic up to this offset, and stopped its outdated tasks. */
  readonly everyoneHasSeen: (offset: number) => Promise<void>
}

interface Plan {
  running: Promise<void>
  /** Whether the connector has changed since planning began. */
  isOutdated: boolean
  failures: number
  retry: NodeJS.Timeout | null
  /** Ends the renewal of a stopped sink's offsets. */
  renewal?: AbortController
}

const MAX_RETRY_BACKOFF_MS = 60_000

/** Runs on the leader. It divides each connector's work into tasks, and stores their configurations. */
export class Planner {
  private readonly deps: PlannerDeps
  private readonly plans = new Map<string, Plan>()
  private stopController: AbortController | null = null

  constructor(deps: PlannerDeps) {
    this.deps = deps
  }

  /** Starts or stops planning as this worker gains or loses leadership. */
  lead(isLeader: boolean): void {
    if (isLeader === (this.stopController !== null)) return
    this.stopController?.abort()
    this.stopController = isLeader ? new AbortController() : null
    for (const { retry } of this.plans.values()) if (retry !== null) clearTimeout(retry)
    this.plans.clear()
    if (this.stopController !== null) void this.planAll(this.stopController.signal)
  }

  /** Plans all connectors. It first catches up with the config topic, to see the previous leader's last writes. */
  private async planAll(signal: AbortSignal): Promise<void> {
    const { configs, log } = this.deps
    await configs.topic.readToEnd().catch((error: unknown) => log.warn({ error }, 'config topic cannot be read'))
    if (!signal.aborted) for (const name of configs.names) this.changed(name)
  }

  /** Called when a connector has changed, or one of its tasks requests a reconfiguration. */
  changed(name: string): void {
    if (this.stopController === null) return
    const { signal } = this.stopController
    const known = this.plans.get(name)
    if (known?.retry !== null && known !== undefined) clearTimeout(known.retry)
    const plan = known ?? { running: Promise.resolve(), isOutdated: false, failures: 0, retry: null }
    this.plans.set(name, plan)
    if (plan.isOutdated) return
    plan.isOutdated = true
    plan.running = plan.running.then(async () => {
      plan.isOutdated = false
      if (!signal.aborted) await this.plan(name, plan, signal)
    })
  }

  /** Computes and stores one connector's task configurations. Never rejects. */
  private async plan(name: string, plan: Plan, signal: AbortSignal): Promise<void> {
    const stored = this.deps.configs.get(name)
    plan.renewal?.abort()
    try {
      if (stored === null) {
        this.plans.delete(name)
        return await this.deps.statuses.delete(name)
      }
      let warnings: readonly string[] = []
      if (stored.target === 'STOPPED') {
        plan.renewal = new AbortController()
        const deps = { connector: name, log: this.deps.log.child({ connector: name }), resources: this.deps }
        void keepSinkOffsets(deps, stored.config, AbortSignal.any([signal, plan.renewal.signal]))
        if (stored.tasks.length > 0 && (await this.isCurrent(stored, signal)))
          await this.deps.configs.putTasks(name, [])
      } else {
        const properties = await this.deps.effectiveConfig(stored.config)
        const connector = await this.requireConnector(properties)
        warnings = await validate(connector, properties, signal)
        await this.reconfigureTasks(stored, { connector, properties }, signal)
      }
      plan.failures = 0
      const state = stored.target === 'STARTED' ? 'RUNNING' : stored.target
      const detail = warnings.map((warning) => `warning: ${warning}`).join('\n')
      await this.report(name, { state, ...(detail !== '' && { detail }) })
    } catch (error) {
      if (signal.aborted) return
      const maxMs = isAccessError(error) ? DENIED_BACKOFF_MAX_MS : MAX_RETRY_BACKOFF_MS
      const backoffMs = backoffAfter(plan.failures++ + 3, maxMs)
      this.deps.log.error({ connector: name, error, retryInMs: Math.round(backoffMs) }, 'connector failed')
      plan.retry = setTimeout(() => this.changed(name), backoffMs).unref()
      await this.report(name, { state: 'FAILED', trace: formatTrace(error) }).catch(() => undefined)
    }
  }

  private async reconfigureTasks(
    stored: StoredConnector,
    { connector, properties }: { readonly connector: Connector; readonly properties: Properties },
    signal: AbortSignal,
  ): Promise<void> {
    const { name, config: given, tasks } = stored
    const own = await computeTaskConfigs(connector, properties, signal)
    const configs = own.map((taskConfig) => ({
      ...given,
      ...taskConfig,
      'task.class': connectorClassName(connector).replace(/(Connector)?$/, 'Task'),
    }))
    if (!(await this.isCurrent(stored, signal)) || JSON.stringify(configs) === JSON.stringify(tasks)) return
    if (tasks.length > configs.length) {
      await this.fenceTasks(connector, stored, properties)
      if (!(await this.isCurrent(stored, signal))) return
    }
    await this.deps.configs.putTasks(name, configs)
    const keys = keysWithoutEffect(connector, given)
    if (keys.length > 0)
      this.deps.log.warn({ connector: name, keys }, 'some settings of the connector have no effect and are ignored')
  }

  /**
   * Whether the task configurations that were just computed may still be written. In the meantime, the connector may
   * have changed, or this worker may have stalled and lost its leadership.
   */
  private async isCurrent({ name, config, target }: StoredConnector, signal: AbortSignal): Promise<boolean> {
    await this.deps.configs.topic.readToEnd()
    const now = this.deps.configs.get(name)
    return !signal.aborted && now?.config === config && now.target === target
  }

  private async requireConnector(properties: Properties): Promise<Connector> {
    const name = properties['connector.class'] ?? ''
    const connector = await this.deps.plugins.find(name)
    if (connector !== null) return connector
    throw new Error(`There is no connector ${name}. Install its package on the workers, or name it in plugin.path.`)
  }

  /**
   * Fences the producers of all old tasks. Normally each new task fences its predecessor. But when the task count
   * shrinks, some old tasks have no successor, and may still be running on an unreachable worker.
   */
  private async fenceTasks(
    connector: Connector,
    { name, tasks }: StoredConnector,
    properties: Properties,
  ): Promise<void> {
    const { connections, config, configs, everyoneHasSeen } = this.deps
    if (connector.kind !== 'source' || config['exactly.once.source.support'] !== 'enabled') return
    await configs.putTasks(name, [])
    await everyoneHasSeen((configs.get(name)?.committedAt ?? 0) + 1)
    await using connection = await connections.open(connector, properties)
    for (const task of tasks.keys()) {
      await using producer = connection.clients.producer.producer({
        transactionalId: `${config['group.id']}-${name}-${task}`,
      })
      await producer.transaction(() => undefined)
    }
    await configs.putFencing(name, tasks.length)
  }

  private async report(name: string, status: Pick<Status, 'state' | 'trace' | 'detail'>): Promise<void> {
    const { statuses, reporter, secrets, denials, configs } = this.deps
    const next = { ...secrets.redactStatus(status), ...reporter() }
    await denials.write(`connector ${name}`, async () => {
      const known = statuses.connector(name)
      if ((['state', 'trace', 'detail', 'worker_id'] as const).every((key) => known?.[key] === next[key])) return
      if (configs.get(name) !== null) await statuses.putConnector(name, next)
    })
  }
}

/** Returns the warnings about a configuration. Throws if it is invalid. */
async function validate(connector: Connector, properties: Properties, signal: AbortSignal): Promise<readonly string[]> {
  const own = (await connector.validate?.(validConfig(connector.config, properties), { properties, signal })) ?? []
  return checkProblems(own)
}

/** Returns each task's additional settings. Throws if the configuration is invalid. */
async function computeTaskConfigs(
  connector: Connector,
  properties: Properties,
  signal: AbortSignal,
): Promise<readonly Properties[]> {
  const { 'tasks.max': max, 'tasks.max.enforce': isStrict } = validConfig(COMMON_KEYS, properties)
  const config = validConfig(connector.config, properties)
  const single = Array.from({ length: connector.kind === 'sink' ? max : 1 }, () => ({}))
  const tasks = (await connector.taskConfigs?.(config, { properties, signal, most: max })) ?? single
  if (tasks.length > max && isStrict)
    throw new Error(`The connector generated ${tasks.length} tasks, but tasks.max is ${max}.`)
  return tasks
}

import type { Logger } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Connector, Properties, TaskContext } from '../connector.ts'
import { COMMON_KEYS } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import { checkProblems } from '../settings/guards.ts'
import { ErrorHandling } from '../tasks/error-handling.ts'
import { taskStatus } from '../tasks/task-status.ts'

/** Options of the harness. */
export interface HarnessOptions {
  /** The maximum number of tasks, like `tasks.max`. Default 1. */
  readonly tasksMax?: number
  /** Receives what the tasks log, with the level and the message first. Default: nothing is logged. */
  readonly log?: (level: string, event: string, fields: object) => void
  /** How many bytes a task may buffer, which it reads from `context.bufferBytes`. Default 16 MiB. */
  readonly bufferBytes?: number
}

/** What the tasks of a connector have reported. */
export interface TaskReports {
  /** The last status text of each task. */
  readonly statuses: readonly string[]
  readonly gauges: ReadonlyMap<string, number>
  /** How many times the tasks have requested new task configurations. */
  readonly taskConfigRequests: number
}

/**
 * Validates a configuration as a worker does, and creates a context for each task. An invalid configuration causes an
 * error that lists the problems.
 */
export class TaskContexts<Keys extends ConfigKeys> implements TaskReports {
  readonly statuses: string[] = []
  readonly gauges = new Map<string, number>()
  taskConfigRequests = 0
  private readonly connector: Connector<Keys>
  private readonly properties: Properties
  private readonly signal: AbortSignal
  private readonly options: HarnessOptions

  constructor(
    connector: Connector<Keys>,
    properties: Properties,
    deps: { signal: AbortSignal; options: HarnessOptions },
  ) {
    this.connector = connector
    this.properties = properties
    this.signal = deps.signal
    this.options = deps.options
  }

  async all(): Promise<readonly TaskContext<ConfigOf<Keys>>[]> {
    const { connector, properties, signal } = this
    const config = validConfig(connector.config, properties)
    const problems = (await connector.validate?.(config, { properties, signal })) ?? []
    for (const warning of checkProblems(problems, properties)) this.options.log?.('warn', warning, {})
    const max = this.options.tasksMax ?? 1
    const configs = (await connector.taskConfigs?.(config, { properties, signal, most: max })) ?? [{}]
    return configs.map((own, task) => this.context({ ...properties, ...own }, task))
  }

  private context(properties: Properties, task: number): TaskContext<ConfigOf<Keys>> {
    const log = logger(this.options.log ?? (() => undefined))
    return {
      config: validConfig(this.connector.config, properties),
      properties,
      connector: this.connector.name,
      task,
      log,
      signal: this.signal,
      bufferBytes: this.options.bufferBytes ?? 16 << 20,
      ...taskStatus((text) => void (this.statuses[task] = text), log),
      gauge: (name, value) => void this.gauges.set(name, value),
      requestTaskConfigs: () => void this.taskConfigRequests++,
    }
  }
}

/** Applies the `errors.…` settings of a task as a worker does. */
export function errorHandling({ connector, properties, log, signal }: TaskContext<unknown>): ErrorHandling {
  const settings = validConfig(COMMON_KEYS, { name: connector, 'connector.class': connector, ...properties })
  return new ErrorHandling(settings, { log, signal, counts: { failed: 0, skipped: 0 } })
}

function logger(write: NonNullable<HarnessOptions['log']>, always: object = {}): Logger {
  const at = (level: string) => (fields: object, event: string) => write(level, event, { ...always, ...fields })
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (fields) => logger(write, { ...always, ...fields }),
  }
}

import type { Logger } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Connector, Properties, TaskContext } from '../connector.ts'
import { COMMON_KEYS } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import { checkProblems } from '../settings/problems.ts'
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
export async function taskContexts<Keys extends ConfigKeys>(
  connector: Connector<Keys>,
  properties: Properties,
  {
    signal,
    log: write = () => undefined,
    tasksMax = 1,
    bufferBytes = 16 << 20,
  }: HarnessOptions & { readonly signal: AbortSignal },
): Promise<{ readonly contexts: readonly TaskContext<ConfigOf<Keys>>[]; readonly reports: TaskReports }> {
  const config = validConfig(connector.config, properties)
  const problems = (await connector.validate?.(config, { properties, signal })) ?? []
  for (const warning of checkProblems(problems)) write('warn', warning, {})
  const configs = (await connector.taskConfigs?.(config, { properties, signal, most: tasksMax })) ?? [{}]
  const reports = { statuses: [] as string[], gauges: new Map<string, number>(), taskConfigRequests: 0 }
  const log = logger(write)
  const context = (own: Properties, task: number): TaskContext<ConfigOf<Keys>> => ({
    config: validConfig(connector.config, own),
    properties: own,
    connector: connector.name,
    task,
    log,
    signal,
    bufferBytes,
    ...taskStatus((text) => void (reports.statuses[task] = text), log),
    gauge: (name, value) => void reports.gauges.set(name, value),
    requestTaskConfigs: () => void reports.taskConfigRequests++,
  })
  return { contexts: configs.map((own, task) => context({ ...properties, ...own }, task)), reports }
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

import { describeExternalSystem } from './external-system.ts'

const MAX_CONNECTORS = 5_000
const MAX_TASKS = 10_000
const MAX_TRACE = 64 << 10

/** The state of a connector or a task. */
export interface RunStatus {
  /** `RUNNING`, `PAUSED`, `STOPPED`, `FAILED`, `UNASSIGNED` or `RESTARTING`. */
  readonly state: string
  /** The `host:port` of the assigned worker. */
  readonly worker: string
  /** The stack trace that the worker reports for a failure, including its causes. */
  readonly trace: string | null
  /** The status detail that a Millrace task reports. */
  readonly detail: string | null
}

export interface TaskState extends RunStatus {
  /** The task number, starting at 0 as in Kafka Connect. */
  readonly id: number
}

export interface ConnectorState extends RunStatus {
  readonly name: string
  readonly kind: 'source' | 'sink' | 'unknown'
  /** The external system, such as `PostgreSQL, shop`. */
  readonly outside: string
  readonly tasks: readonly TaskState[]
  /** The topics named in the connector's configuration. A source may discover more at run time. */
  readonly topics: readonly string[]
  /** The consumer group of a sink. */
  readonly group: string | null
  /** The dead letter queue of a sink. */
  readonly deadLetters: string | null
}

/**
 * Parses the response to `/connectors?expand=status&expand=info`, ignoring anything not in Kafka Connect's format.
 * Sorted by name.
 */
export function parseConnectors(answer: unknown): readonly ConnectorState[] {
  return Object.entries(asObject(answer))
    .slice(0, MAX_CONNECTORS)
    .map(([name, parts]) => parseConnector(name, asObject(parts)))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

function parseConnector(name: string, { status, info }: Fields): ConnectorState {
  const { connector, tasks, type } = asObject(status)
  // Keep only these few settings, because the configuration can contain passwords.
  const config = asObject(asObject(info)['config'])
  const kind = type === 'source' || type === 'sink' ? type : 'unknown'
  const listed = asString(config['topics'] ?? config['kafka.topic'] ?? config['topic'])
  return {
    name,
    kind,
    outside: describeExternalSystem(config),
    ...parseStatus(connector),
    tasks: (Array.isArray(tasks) ? tasks : [])
      .slice(0, MAX_TASKS)
      .map((task) => ({ id: Number(asObject(task)['id']), ...parseStatus(task) })),
    topics: listed
      .split(',')
      .map((topic) => topic.trim())
      .filter((topic) => topic !== ''),
    group: kind === 'sink' ? asString(config['consumer.override.group.id']) || `connect-${name}` : null,
    deadLetters: asString(config['errors.deadletterqueue.topic.name']) || null,
  }
}

function parseStatus(given: unknown): RunStatus {
  const { state, worker_id: worker, trace, detail } = asObject(given)
  return {
    state: asString(state) || 'UNASSIGNED',
    worker: asString(worker),
    trace: asString(trace).slice(0, MAX_TRACE) || null,
    detail: asString(detail) || null,
  }
}

type Fields = Readonly<Record<string, unknown>>

/** Narrows a value from a worker's untrusted response to an object. */
export function asObject(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function asString(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

export function failedTasks({ tasks }: Pick<ConnectorState, 'tasks'>): readonly TaskState[] {
  return tasks.filter(({ state }) => state === 'FAILED')
}

/** The most informative line of an error: the root cause, without its class name. */
export function rootCause(trace: string): string {
  const lines = trace.split('\n').filter((line) => !/^\s+at |^\s*\.\.\. \d+ more/.test(line) && line.trim() !== '')
  const last = lines.findLast((line) => line.startsWith('Caused by: ')) ?? lines[0] ?? ''
  return last
    .replace(/^Caused by: /, '')
    .replace(/^(?:[\w$]+\.)*[\w$]*(?:Error|Exception): /, '')
    .trim()
}

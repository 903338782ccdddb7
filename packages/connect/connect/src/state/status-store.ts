import { getOrInsert, type Logger } from '@millrace/base'
import { type StoredRecord, TopicLog, type TopicLogDeps, type TopicLogSettings } from './topic-log.ts'

export type RunState = 'UNASSIGNED' | 'RUNNING' | 'PAUSED' | 'FAILED' | 'RESTARTING' | 'STOPPED'

/** The status of a connector or a task, as its worker has reported it. */
export interface Status {
  readonly state: RunState
  /** `host:port` of the worker's REST API. */
  readonly worker_id: string
  readonly generation: number
  /** The error trace of a failed connector or task. */
  readonly trace?: string | null
  /** A task's own status text, or a connector's warnings. Kafka Connect ignores it. */
  readonly detail?: string
}

const CONNECTOR = 'status-connector-'
const TASK = 'status-task-'
const TOPIC = 'status-topic-'

interface TopicStatus {
  readonly topic: {
    readonly name: string
    readonly connector: string
    readonly task: number
    readonly discoverTimestamp: number
  }
}

/**
 * Stores the statuses of connectors and tasks, and the topics that they use. The data is in the topic named by
 * `status.storage.topic`, in Kafka Connect's format.
 */
export class StatusStore {
  readonly topic: TopicLog
  private readonly log: Logger
  private readonly statuses = new Map<string, Status>()
  /**
   * The statuses that were written before this worker started, or before the group's generation was reset to 1. They
   * may have a higher generation number than a current status, despite being older.
   */
  private earlier: ReadonlySet<Status> = new Set()
  private generation = 0
  /** The topics of each connector, in the order in which they were found. */
  private readonly topics = new Map<string, Set<string>>()

  constructor(settings: TopicLogSettings, deps: Omit<TopicLogDeps, 'apply'>) {
    this.log = deps.log
    this.topic = new TopicLog(settings, { ...deps, apply: (record) => this.apply(record) })
  }

  /** Resolves when the current statuses are known. */
  async load(): Promise<void> {
    await this.topic.readToEnd()
    this.earlier = new Set(this.statuses.values())
  }

  /** Records the group's new generation. It can drop back to 1 if the group expired during a long outage. */
  setGeneration(generation: number): void {
    if (generation < 0) return
    if (generation < this.generation) this.earlier = new Set(this.statuses.values())
    this.generation = generation
  }

  connector(name: string): Status | null {
    return this.statuses.get(CONNECTOR + name) ?? null
  }

  task(connector: string, task: number): Status | null {
    return this.statuses.get(taskKey(connector, task)) ?? null
  }

  /** Returns the numbers of a connector's tasks that have a status. */
  tasksOf(connector: string): readonly number[] {
    const numbers = [...this.statuses.keys()].flatMap((key) => {
      const end = key.lastIndexOf('-')
      return key.slice(0, end) === TASK + connector ? [Number(key.slice(end + 1))] : []
    })
    return numbers.toSorted((a, b) => a - b)
  }

  topicsOf(connector: string): readonly string[] {
    return [...(this.topics.get(connector) ?? [])]
  }

  /**
   * Writes a connector's status, unless another worker has reported a newer status. A newer status can exist if this
   * worker stalled and its work was reassigned.
   */
  putConnector(name: string, status: Status | null): Promise<void> {
    return this.putOwn(CONNECTOR + name, status)
  }

  /** Writes a task's status, unless another worker has reported a newer one. */
  putTask(connector: string, task: number, status: Status | null): Promise<void> {
    return this.putOwn(taskKey(connector, task), status)
  }

  /** Records that a connector uses a topic. */
  async putTopic(
    name: string,
    { connector, task }: { readonly connector: string; readonly task: number },
  ): Promise<void> {
    const topic = { name, connector, task, discoverTimestamp: Date.now() }
    await this.put(`${TOPIC}${name}:${CONNECTOR_PART}${connector}`, { topic })
  }

  async resetTopics(connector: string): Promise<void> {
    const keys = this.topicsOf(connector).map((name) => `${TOPIC}${name}:${CONNECTOR_PART}${connector}`)
    if (keys.length > 0) await this.topic.write(keys.map((key) => ({ key, value: null })))
  }

  /** Removes the statuses of a deleted connector. */
  async delete(connector: string): Promise<void> {
    const tasks = this.tasksOf(connector).map((task) => taskKey(connector, task))
    await this.topic.write([CONNECTOR + connector, ...tasks].map((key) => ({ key, value: null })))
    await this.resetTopics(connector)
  }

  private async putOwn(key: string, status: Status | null): Promise<void> {
    await this.topic.readToEnd()
    const known = this.statuses.get(key)
    const hasSuccessor =
      known !== undefined &&
      status !== null &&
      known.worker_id !== status.worker_id &&
      known.generation > status.generation &&
      !this.earlier.has(known)
    if (!hasSuccessor) await this.put(key, status)
  }

  private async put(key: string, status: Status | TopicStatus | null): Promise<void> {
    await this.topic.write([{ key, value: status === null ? null : JSON.stringify(status) }])
  }

  private apply({ key, value }: StoredRecord): void {
    if (key.startsWith(TOPIC)) return this.applyTopic(key.slice(TOPIC.length), value === null)
    if (value === null) return void this.statuses.delete(key)
    try {
      this.statuses.set(key, JSON.parse(value) as Status)
    } catch (error) {
      this.log.error({ key, error }, 'ignoring a record in the status topic that is not JSON')
    }
  }

  private applyTopic(key: string, isDeleted: boolean): void {
    const [topic = '', connector = ''] = key.split(`:${CONNECTOR_PART}`)
    const topics = getOrInsert(this.topics, connector, () => new Set())
    if (isDeleted) topics.delete(topic)
    else topics.add(topic)
  }
}

const CONNECTOR_PART = 'connector-'

function taskKey(connector: string, task: number): string {
  return `${TASK}${connector}-${task}`
}

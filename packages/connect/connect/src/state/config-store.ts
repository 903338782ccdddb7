import { randomUUID } from 'node:crypto'
import { getOrInsert, type Logger } from '@millrace/base'
import type { Properties } from '../connector.ts'
import { type NewRecord, type StoredRecord, TopicLog, type TopicLogDeps, type TopicLogSettings } from './topic-log.ts'

/** The target state of a connector. */
export type TargetState = 'STARTED' | 'PAUSED' | 'STOPPED'

/** A connector as the config topic stores it. */
export interface StoredConnector {
  readonly name: string
  /** The configuration, with secret references unresolved. */
  readonly config: Properties
  readonly target: TargetState
  /** The most recently committed configurations of the connector's tasks. */
  readonly tasks: readonly Properties[]
  /**
   * The offset of the record that committed the task configurations, or -1. Tasks from different commits must never run
   * at the same time.
   */
  readonly committedAt: number
}

/** A request to restart a connector, which every worker sees. */
export interface RestartRequest {
  readonly connector: string
  readonly includeTasks: boolean
  readonly onlyFailed: boolean
}

/** Receives changes from the config topic. It is called only for changes after startup. */
export interface ConfigListener {
  /** Called when a connector's configuration or target state changes, or when it is deleted. */
  changed(connector: string): void
  /** Called when new task configurations are committed for a connector. */
  committed(connector: string): void
  restart(request: RestartRequest): void
  level(logger: string, level: string): void
}

const CONNECTOR = 'connector-'
const TARGET = 'target-state-'
const TASK = 'task-'
const COMMIT = 'commit-'
const RESTART = 'restart-connector-'
const LEVEL = 'logger-cluster-'
const RESET = 'offsets-reset-'

interface Entry {
  config: Properties | null
  target: TargetState
  tasks: readonly Properties[]
  committedAt: number
  /** Configurations of tasks that are not committed yet. */
  readonly open: Map<number, Properties>
}

/**
 * Stores the configurations of connectors and their tasks in the topic named by `config.storage.topic`, in Kafka
 * Connect's format.
 */
export class ConfigStore {
  /** The offset after the last record that was applied. */
  end = 0
  private readonly log: Logger
  private readonly entries = new Map<string, Entry>()
  /** The ID of each sink's last offset reset. Like the offsets, it outlives the connector. */
  private readonly resets = new Map<string, string | undefined>()
  private listener: ConfigListener | null = null
  readonly topic: TopicLog

  constructor(settings: TopicLogSettings, deps: Omit<TopicLogDeps, 'apply'>) {
    this.log = deps.log
    this.topic = new TopicLog(settings, { ...deps, apply: (record) => this.apply(record) })
  }

  listen(listener: ConfigListener): void {
    this.listener = listener
  }

  /** The connector names, sorted. */
  get names(): readonly string[] {
    return [...this.entries].flatMap(([name, { config }]) => (config === null ? [] : [name])).toSorted()
  }

  get(name: string): StoredConnector | null {
    const entry = this.entries.get(name)
    if (entry === undefined || entry.config === null) return null
    const { config, target, tasks, committedAt } = entry
    return { name, config, target, tasks, committedAt }
  }

  /**
   * Creates or updates a connector. The target state is written first, so that no worker starts a connector that is
   * created as stopped.
   */
  async putConnector(name: string, config: Properties, target?: TargetState): Promise<void> {
    if (target !== undefined) await this.topic.write([targetRecord(name, target)])
    await this.topic.write([{ key: CONNECTOR + name, value: JSON.stringify({ properties: config }) }])
  }

  /**
   * Deletes a connector and its task configurations, so that a new connector with the same name does not inherit them.
   */
  async deleteConnector(name: string): Promise<void> {
    const tasks = this.entries.get(name)?.tasks ?? []
    const keys = [CONNECTOR + name, TARGET + name, COMMIT + name, ...tasks.map((_, at) => `${TASK}${name}-${at}`)]
    await this.topic.write(keys.map((key) => ({ key, value: null })))
  }

  async putTarget(name: string, target: TargetState): Promise<void> {
    await this.topic.write([targetRecord(name, target)])
  }

  /** Writes the task configurations, followed by the commit record that makes them take effect. */
  async putTasks(name: string, tasks: readonly Properties[]): Promise<void> {
    if (tasks.length > 0)
      await this.topic.write(
        tasks.map((properties, at) => ({ key: `${TASK}${name}-${at}`, value: JSON.stringify({ properties }) })),
      )
    await this.topic.write([{ key: COMMIT + name, value: JSON.stringify({ tasks: tasks.length }) }])
  }

  /** Writes Kafka Connect's fencing record, which states that all older producers of these tasks are fenced. */
  async putFencing(name: string, tasks: number): Promise<void> {
    await this.topic.write([{ key: `tasks-fencing-${name}`, value: JSON.stringify({ tasks }) }])
  }

  async requestRestart({ connector, includeTasks, onlyFailed }: RestartRequest): Promise<void> {
    const value = JSON.stringify({ 'include-tasks': includeTasks, 'only-failed': onlyFailed })
    await this.topic.write([{ key: RESTART + connector, value }])
  }

  lastReset(name: string): string | undefined {
    return this.resets.get(name)
  }

  /** Records that a user has changed a sink's offsets, which its next tasks could otherwise take for a crash. */
  async putReset(name: string): Promise<void> {
    await this.topic.write([{ key: RESET + name, value: JSON.stringify({ id: randomUUID() }) }])
  }

  async putLevel(logger: string, level: string): Promise<void> {
    await this.topic.write([{ key: LEVEL + logger, value: JSON.stringify({ level }) }])
  }

  private apply({ key, value, offset }: StoredRecord): void {
    this.end = offset + 1
    let json: Json | null
    try {
      json = value === null ? null : (JSON.parse(value) as Json)
    } catch (error) {
      return this.log.error({ key, error }, 'ignoring a record in the config topic that is not JSON')
    }
    this.applyJson(key, json, offset)
  }

  private applyJson(key: string, json: Json | null, offset: number): void {
    if (key.startsWith(RESTART)) return this.applyRestart(key.slice(RESTART.length), json)
    if (key.startsWith(LEVEL))
      return void (json?.level !== undefined && this.listener?.level(key.slice(LEVEL.length), json.level))
    if (key.startsWith(CONNECTOR)) this.applyConnector(key.slice(CONNECTOR.length), json?.properties ?? null)
    else if (key.startsWith(TARGET)) this.applyTarget(key.slice(TARGET.length), json)
    else if (key.startsWith(RESET)) this.resets.set(key.slice(RESET.length), json?.id)
    else if (json === null) return
    else if (key.startsWith(COMMIT)) this.applyCommit(key.slice(COMMIT.length), json.tasks ?? 0, offset)
    else if (key.startsWith(TASK)) this.applyTask(key.slice(TASK.length), json)
  }

  private applyConnector(name: string, config: Properties | null): void {
    this.entry(name).config = config
    if (config === null) this.entries.delete(name)
    this.listener?.changed(name)
  }

  private applyTarget(name: string, json: Json | null): void {
    const entry = this.entries.get(name)
    const target = (json?.['state.v2'] ?? json?.state ?? 'STARTED') as TargetState
    if (entry === undefined && json === null) return
    this.entry(name).target = target
    this.listener?.changed(name)
  }

  private applyTask(name: string, json: Json): void {
    const end = name.lastIndexOf('-')
    const { open } = this.entry(name.slice(0, end))
    if (json.properties !== undefined) open.set(Number(name.slice(end + 1)), json.properties)
  }

  private applyCommit(name: string, count: number, offset: number): void {
    const entry = this.entry(name)
    const tasks = Array.from({ length: count }, (_, at) => entry.open.get(at) ?? entry.tasks[at])
    // If compaction has removed any of this commit's task configurations, discard the rest too. The leader then writes
    // a new set.
    entry.tasks = tasks.every((task) => task !== undefined) ? tasks : []
    entry.committedAt = offset
    entry.open.clear()
    this.listener?.committed(name)
  }

  private applyRestart(connector: string, json: Json | null): void {
    if (json === null) return
    const { 'include-tasks': includeTasks = false, 'only-failed': onlyFailed = false } = json
    this.listener?.restart({ connector, includeTasks, onlyFailed })
  }

  private entry(name: string): Entry {
    const create = (): Entry => ({ config: null, target: 'STARTED', tasks: [], committedAt: -1, open: new Map() })
    return getOrInsert(this.entries, name, create)
  }
}

/** The fields that a config topic record can have. */
interface Json {
  readonly properties?: Properties
  readonly tasks?: number
  readonly state?: string
  readonly 'state.v2'?: string
  readonly id?: string
  readonly level?: string
  readonly 'include-tasks'?: boolean
  readonly 'only-failed'?: boolean
}

/**
 * Builds a target state record. For STOPPED, the legacy `state` field says PAUSED, because workers before Kafka 3.5 do
 * not know STOPPED.
 */
function targetRecord(name: string, target: TargetState): NewRecord {
  const state = target === 'STOPPED' ? 'PAUSED' : target
  return { key: TARGET + name, value: JSON.stringify({ state, 'state.v2': target }) }
}

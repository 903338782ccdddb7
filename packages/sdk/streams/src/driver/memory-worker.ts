import { getOrInsert } from '@millrace/base'
import { type ConsumedRecord, partitionOfKey } from '@millrace/client'
import { describe } from '../graph/describe.ts'
import { ErasureScope, type ErasureTarget } from '../graph/erasure-scope.ts'
import { type SubTopology, type Topology, writerTasks, readsTopic } from '../graph/topology.ts'
import type { ErasedKeys } from '../task/erased-keys.ts'
import { markerHeaders } from '../task/event-time.ts'
import { scanInMemory } from '../task/key-scan.ts'
import { latin1 } from '../task/keys.ts'
import type { StepError } from '../task/step-error.ts'
import type { StoredValue } from '../task/store.ts'
import type { OutputRecord, TaskCommit, TaskHost } from '../task/task-options.ts'
import { Task } from '../task/task.ts'

export interface MemoryWorkerOptions {
  readonly topology: Topology
  /** The partition count of every topic. */
  readonly partitions: number
  readonly now: number
  readonly idleMs: number
  readonly cacheBytes: number
  readonly failed: (error: StepError) => void
}

interface Delivery {
  readonly task: RunningTask
  readonly record: ConsumedRecord
}

/** A task with the data that its database would hold. */
interface RunningTask {
  readonly subTopology: SubTopology
  readonly partition: number
  task: Task
  readonly database: Map<string, Map<string, StoredValue>>
  times: TaskCommit['times']
}

/**
 * Runs all tasks of a topology in this process, with in-memory topics and databases, and a clock that only moves when
 * it is advanced.
 */
export class MemoryWorker {
  now: number
  private readonly options: MemoryWorkerOptions
  private readonly topics = new Map<string, ConsumedRecord[][]>()
  private readonly tasks: readonly RunningTask[]
  private readonly globals: RunningTask
  private queue: Delivery[] = []

  constructor(options: MemoryWorkerOptions) {
    const { topology, partitions, now } = options
    this.options = options
    this.now = now
    this.globals = this.start(topology.globals, 0)
    this.tasks = [
      this.globals,
      ...topology.parts.flatMap((part) => range(partitions).map((at) => this.start(part, at))),
    ]
    this.begin()
  }

  /** The records of a topic, by partition. */
  records(topic: string): ConsumedRecord[][] {
    return getOrInsert(this.topics, topic, () => Array.from({ length: this.options.partitions }, () => []))
  }

  /** Writes a record and processes it through the whole topology. */
  send(record: OutputRecord, partition?: number): void {
    this.append(record, partition)
    this.run()
  }

  /** Advances the clock, stopping at each time at which a task has work due. */
  advance(ms: number): void {
    const end = this.now + ms
    while (this.now < end) {
      const wake = Math.min(...this.tasks.map(({ task }) => task.wakeAt()))
      this.now = Math.min(end, Math.max(wake, this.now + 1))
      for (const { task } of this.tasks) task.advance(this.now)
      this.run()
    }
  }

  /** Resolves when no asynchronous step has a pending record. */
  async settled(): Promise<void> {
    while (this.tasks.some(({ task }) => task.pending.count > 0)) {
      await Promise.all(this.tasks.map(({ task }) => task.pending.settled()))
      this.run()
    }
  }

  /**
   * Discards all tasks and restarts them from their databases, losing any uncommitted work. Nothing is lost right after
   * `send`, `advance` or `settled`, because these commit everything.
   */
  restart(): void {
    for (const running of this.tasks) {
      running.task.end()
      running.task = this.createTask(running)
    }
    this.begin()
  }

  /** Deletes keys from the state, in the order in which workers do. */
  async erase(target: ErasureTarget, keys: ErasedKeys): Promise<void> {
    const scope = new ErasureScope(describe(this.options.topology), target)
    for (const { name } of scope.covered.toSorted((a, b) => scope.stageOf(a) - scope.stageOf(b)))
      for (const { subTopology, task } of this.tasks) {
        if (!subTopology.steps.some((step) => step.name === name)) continue
        task.erase(name, keys)
        task.advance(this.now)
        this.run()
        await this.settled()
      }
  }

  /** The committed entries of a store in all partitions. */
  entries(store: string): (readonly [key: string, StoredValue])[] {
    return this.tasks.flatMap(({ database }) => [...(database.get(store) ?? [])])
  }

  /** Returns the counters of a step, summed over all tasks. */
  counters(step: string): Readonly<Record<string, number>> {
    const sums: Record<string, number> = {}
    for (const { task } of this.tasks)
      for (const [name, value] of Object.entries(task.counters()[step] ?? {})) sums[name] = (sums[name] ?? 0) + value
    return sums
  }

  private begin(): void {
    for (const { task } of this.tasks) task.advance(this.now)
    this.run()
    // The first run tells the tasks that their inputs are caught up. Advance them again so that they act on that.
    for (const { task } of this.tasks) task.advance(this.now)
    this.run()
  }

  private start(subTopology: SubTopology, partition: number): RunningTask {
    const running = { subTopology, partition, database: new Map(), times: {} }
    return Object.assign(running, { task: this.createTask(running) })
  }

  private createTask({ subTopology, partition, database, times }: Omit<RunningTask, 'task'>): Task {
    const { topology, idleMs, cacheBytes, partitions, failed } = this.options
    const host: TaskHost = {
      read: (store, key) => database.get(store)?.get(latin1(key)),
      keys: (store, range) => scanInMemory(database.get(store)?.keys() ?? [], range),
      global: (name) => this.globals.task.store(name),
      send: (record) => this.append(record),
      failed,
    }
    return new Task({
      application: topology.name,
      subTopology,
      partition,
      hasSortedKeys: topology.hasSortedKeys,
      host,
      now: this.now,
      idleMs,
      cacheBytes,
      freezes: true,
      checksState: true,
      trustsTimestamps: true,
      writers: writerTasks(topology, subTopology, () => partitions),
      times,
    })
  }

  private append(record: OutputRecord, partition = record.partition ?? this.choosePartition(record)): void {
    const log = this.records(record.topic)[partition]
    if (log === undefined) throw new RangeError(`topic ${record.topic} has no partition ${partition}`)
    const written = { ...record, partition, offset: log.length }
    log.push(written)
    const hasPartition = (running: RunningTask): boolean => running.partition === partition || running === this.globals
    const task = this.tasks.findLast(
      (running) => hasPartition(running) && readsTopic(running.subTopology, record.topic),
    )
    if (task !== undefined) this.queue.push({ task, record: written })
  }

  private choosePartition({ key, partitionKey }: OutputRecord): number {
    const bytes = partitionKey ?? key
    return bytes === null ? 0 : partitionOfKey(bytes, this.options.partitions)
  }

  /**
   * Processes records, and whatever the advancing watermark triggers, until no work is left. Then commits everything.
   */
  private run(): void {
    do {
      while (this.queue.length > 0) {
        const deliveries = this.queue
        this.queue = []
        for (const { task, record } of deliveries) task.task.process(record)
      }
      for (const running of this.tasks) this.sendMarkers(running)
    } while (this.queue.length > 0)
    for (const running of this.tasks) if (running.task.pending.count === 0) commit(running)
  }

  private sendMarkers({ task }: RunningTask): void {
    for (const { topic, marker } of task.takeMarkers()) {
      const record = { topic, key: null, value: null, headers: markerHeaders(marker), timestamp: this.now }
      for (const partition of range(this.options.partitions)) this.append(record, partition)
    }
  }
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, number) => number)
}

function commit(running: RunningTask): void {
  const { changes, times } = running.task.commit()
  running.times = times
  for (const { store, key, value, timestamp, rowHeaders } of changes) {
    const entries = getOrInsert(running.database, store, () => new Map())
    if (value === null) entries.delete(latin1(key))
    else entries.set(latin1(key), { value, timestamp, rowHeaders })
  }
  running.task.written()
}

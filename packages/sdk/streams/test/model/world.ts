// A cluster and its workers in memory, on a clock of its own. It runs the real `Task` of each partition as `run/task-loop.ts` does: records become visible
// with a commit, a task that was stopped finds what came meanwhile, and begins with what it has committed.
import { getOrInsert } from '@millrace/base'
import type { ConsumedRecord, RecordHeader } from '@millrace/client'
import { json, partitionOfKey, text } from '@millrace/client'
import { type Duration, durationMs } from '../../src/duration.ts'
import { changelogTopic, type SubTopology, type Topology, writersOf } from '../../src/graph/topology.ts'
import { markerHeaders } from '../../src/task/event-time.ts'
import { inOrder, type StoreChange, type StoredValue } from '../../src/task/store.ts'
import type { OutputRecord, TaskCommit } from '../../src/task/task-options.ts'
import { scanInMemory } from '../../src/task/key-scan.ts'
import { Task } from '../../src/task/task.ts'
import type { TopicLimits } from '../../src/task/topic-limits.ts'
import type { Random } from './random.ts'

export const PARTITIONS = 2
const COMMIT_MS = 100
/** A call into a task pauses after this many timers or steps of a job. */
export const WORK_PER_CALL = 8
/** Some hundred are usual. */
const MAX_ROUNDS = 5000

/** A record that a producer writes at the time `at`. */
export interface Arrival {
  readonly at: number
  readonly topic: string
  readonly key: string | null
  readonly value: unknown
  /** The event time. */
  readonly timestamp: number
  /** The timestamp of the record, if it is not the event time. `eventTime` reads that from a header. */
  readonly recordTimestamp?: number
}

export function eventTime(_: unknown, headers: readonly RecordHeader[]): number {
  return Number(text.decode(headers[0]?.value as Uint8Array))
}

/** At the time `at`, all workers stop, and another version of the program takes over their state and offsets. */
export interface Deployment {
  readonly at: number
  readonly topology: Topology
  /** The partition count of the input topics from then on. Default: `PARTITIONS`. */
  readonly inputPartitions?: number
}

export interface Disturbance {
  /** `stop` ends with a commit, `crash` without one; `slow` needs seconds for each record. */
  readonly kind: 'stop' | 'crash' | 'slow'
  /** One of the two workers, or both of them. */
  readonly worker: 0 | 1 | 'all'
  readonly from: number
  readonly to: number
}

interface Running {
  readonly subTopology: SubTopology
  readonly partition: number
  readonly worker: number
  readonly database: Map<string, Map<string, StoredValue>>
  offsets: Record<string, number>
  committedOffsets: Record<string, number>
  times: TaskCommit['times']
  /** Those of the commit before the last one. */
  before: { readonly offsets: Record<string, number>; readonly times: TaskCommit['times'] }
  /** Takes back the last changes of the last commit, or all of them. */
  undo: () => void
  task: Task | null
  isNew: boolean
  sent: OutputRecord[]
  busyUntil: number
}

type Written = ConsumedRecord & { readonly writtenAt: number }

export interface Outcome {
  /** The records of the topic `out`. */
  readonly out: readonly Written[]
  /** The errors of steps, and of commits that would stop a worker. */
  readonly failed: readonly string[]
  /** The most records that one call into a task has written. */
  readonly largestCall: number
}

export interface Run {
  readonly topology: Topology
  readonly arrivals: readonly Arrival[]
  readonly disturbances: readonly Disturbance[]
  readonly deployments?: readonly Deployment[]
  /** The first and last time of the clock. */
  readonly from: number
  readonly to: number
  readonly idleMs: number
  readonly random: Random
  /** With `atLeastOnce`, a crash can leave the results of a commit behind without its offsets, and with a part of its changes. */
  readonly mayRepeat?: boolean
  /** Default: the topics take everything. */
  readonly limits?: (topic: string) => TopicLimits
}

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

export class World {
  private readonly run: Run
  private now: number
  private readonly logs = new Map<string, Written[][]>()
  private tasks: Running[] = []
  private deployed: Deployment
  /** The tasks of earlier versions, the latest first. */
  private readonly former: Running[] = []
  private readonly gracePeriods: Record<string, number[]> = {}
  private readonly failed: string[] = []
  private workLeft = WORK_PER_CALL
  private largestCall = 0

  constructor(run: Run) {
    this.run = run
    this.now = run.from
    this.deployed = { at: run.from, topology: run.topology }
    this.deploy(this.deployed)
  }

  private deploy(deployment: Deployment): void {
    for (const running of this.tasks) if (running.task !== null) this.commit(running, running.task)
    this.former.unshift(...this.tasks)
    this.deployed = deployment
    const { parts } = deployment.topology
    for (const { name, settings } of parts.flatMap(({ steps }) => steps))
      if ('late' in settings)
        this.gracePeriods[name] = [
          ...new Set([...(this.gracePeriods[name] ?? []), durationMs(settings['late'] as Duration, 'late')]),
        ]
    this.tasks = parts.flatMap((subTopology) =>
      this.taskNumbers(subTopology).map((partition) => this.assign(subTopology, partition)),
    )
  }

  /** State belongs to its store, and an offset and its watermarks to their topic, whichever sub-topology had them. */
  private assign(subTopology: SubTopology, partition: number): Running {
    const former = this.former.filter((one) => one.partition === partition)
    const reader = (topic: string): Running | undefined => former.find(({ offsets }) => topic in offsets)
    const offsets = Object.fromEntries(
      subTopology.sources.map(({ topic }) => [topic, reader(topic)?.committedOffsets[topic] ?? 0]),
    )
    const times = Object.fromEntries(
      subTopology.sources.flatMap(({ name, topic }) =>
        Object.entries(reader(topic)?.times ?? {}).filter(([source]) => source === name),
      ),
    )
    return {
      subTopology,
      partition,
      worker: (subTopology.id + partition) % 2,
      database: new Map(former.flatMap(({ database }) => [...database])),
      offsets,
      committedOffsets: { ...offsets },
      times,
      before: { offsets: { ...offsets }, times },
      undo: () => undefined,
      task: null,
      isNew: true,
      sent: [],
      busyUntil: 0,
    }
  }

  private partitions(topic: string): number {
    return topic.endsWith('-repartition') ? PARTITIONS : (this.deployed.inputPartitions ?? PARTITIONS)
  }

  private taskNumbers({ sources }: SubTopology): number[] {
    return Array.from({ length: Math.max(...sources.map(({ topic }) => this.partitions(topic))) }, (_, at) => at)
  }

  live(): Outcome {
    const { arrivals, disturbances, to, idleMs, random } = this.run
    const deployments = [...(this.run.deployments ?? [])]
    const edges = [...disturbances.flatMap(({ from, to: end }) => [from, end]), ...deployments.map(({ at }) => at)]
    edges.sort((a, b) => a - b)
    let arrived = 0
    let active = this.now
    let rounds = 0
    while (this.now < to) {
      if (++rounds > MAX_ROUNDS) throw new Error(`tasks write without an end, at ${new Date(this.now).toISOString()}`)
      for (let next = arrivals[arrived]; next !== undefined && next.at <= this.now; next = arrivals[++arrived])
        this.append({
          topic: next.topic,
          key: next.key === null ? null : text.encode(next.key),
          value: next.value === null ? null : json().encode(next.value),
          headers: [{ key: 'at', value: text.encode(`${next.timestamp}`) }],
          timestamp: next.recordTimestamp ?? next.timestamp,
        })
      while ((deployments[0]?.at ?? Infinity) <= this.now) this.deploy(deployments.shift() as Deployment)
      this.applyDisturbances()
      let isBusy = false
      for (const running of random.shuffled(this.tasks)) if (this.turn(running)) isBusy = true
      if (isBusy) {
        active = this.now
        this.now += random.int(5, COMMIT_MS)
        continue
      }
      // Nothing to do: go to just before the next thing that happens, so that the clock moves while the tasks have no records.
      const next = [arrivals[arrived]?.at ?? Infinity, edges.find((edge) => edge > this.now) ?? Infinity]
      const stops = [
        ...next.flatMap((time) => [time - 1, time]),
        active + idleMs + 1,
        this.now + 3_600_000,
        ...this.tasks.map(({ task, busyUntil }) => Math.max(busyUntil, task?.wakeAt() ?? Infinity)),
        to,
      ]
      this.now = Math.min(...stops.filter((time) => time > this.now))
    }
    return { out: this.log('out').flat(), failed: this.failed, largestCall: this.largestCall }
  }

  private applyDisturbances(): void {
    for (const running of this.tasks) {
      const down = this.active(running).find(({ kind }) => kind !== 'slow')
      if (down !== undefined && running.task !== null) {
        if (down.kind === 'stop') this.commit(running, running.task)
        else if (this.run.mayRepeat === true) {
          running.committedOffsets = running.before.offsets
          running.times = running.before.times
          running.undo()
        }
        running.task.end()
        running.task = null
      }
      if (down === undefined && running.task === null) {
        running.offsets = { ...running.committedOffsets }
        running.sent = []
        running.isNew = true
        running.task = this.start(running)
      }
    }
  }

  private active({ worker }: Running): Disturbance[] {
    return this.run.disturbances.filter(
      (one) => one.from <= this.now && this.now < one.to && (one.worker === 'all' || one.worker === worker),
    )
  }

  /** One turn of the loop of a task. Returns whether something has changed. */
  private turn(running: Running): boolean {
    const { task } = running
    if (task === null || running.busyUntil > this.now) return false
    if (running.isNew) {
      // Nothing was fetched yet.
      running.isNew = false
      this.call(running, () => task.advance(this.now, []))
      return true
    }
    const isSlow = this.active(running).some(({ kind }) => kind === 'slow')
    const unread = this.heads(running).map(({ topic }) => topic)
    this.call(running, () => task.advance(this.now, unread))
    let processed = 0
    for (let left = isSlow ? 1 : this.run.random.int(1, 40); left > 0 && !task.hasDue; left--) {
      const first = task.first(this.heads(running))
      if (first === undefined) break
      running.offsets[first.topic] = first.offset + 1
      this.call(running, () => task.process(first))
      processed++
    }
    if (isSlow && processed > 0) running.busyUntil = this.now + this.run.random.int(500, 9000)
    return this.commit(running, task) || processed > 0 || task.hasDue || task.jobs.isRunnable
  }

  private call({ sent }: Running, run: () => void): void {
    const before = sent.length
    this.workLeft = WORK_PER_CALL
    run()
    this.largestCall = Math.max(this.largestCall, sent.length - before)
  }

  private heads({ subTopology, partition, offsets }: Running): ConsumedRecord[] {
    const topics = [...new Set(subTopology.sources.map(({ topic }) => topic))]
    return topics.flatMap((topic) => this.log(topic)[partition]?.[offsets[topic] ?? 0] ?? [])
  }

  private commit(running: Running, task: Task): boolean {
    const { changes, times } = task.commit()
    this.checkRules(running, changes)
    for (const { topic, marker } of task.takeMarkers())
      for (let partition = 0; partition < PARTITIONS; partition++)
        running.sent.push({
          topic,
          key: null,
          value: null,
          headers: markerHeaders(marker),
          timestamp: this.now,
          partition,
        })
    const hasMoved = Object.entries(running.offsets).some(([topic, at]) => at !== running.committedOffsets[topic])
    // As the worker does: without anything to write, nothing is committed, event time included.
    if (running.sent.length === 0 && changes.length === 0 && !hasMoved) return false
    for (const record of running.sent) this.append(record)
    running.sent = []
    running.before = { offsets: running.committedOffsets, times: running.times }
    running.committedOffsets = { ...running.offsets }
    running.times = JSON.parse(JSON.stringify(times)) as TaskCommit['times']
    const old = inOrder(changes)
      .flat()
      .map(({ store, key: bytes, value, timestamp }) => {
        const entries = getOrInsert(running.database, store, () => new Map<string, StoredValue>())
        const before = { entries, key: latin1(bytes), entry: entries.get(latin1(bytes)) }
        if (value === null) entries.delete(before.key)
        else entries.set(before.key, { value, timestamp })
        return before
      })
    running.undo = () => {
      for (const { entries, key, entry } of old.splice(this.run.random.int(0, old.length)).reverse())
        if (entry === undefined) entries.delete(key)
        else entries.set(key, entry)
    }
    task.written()
    return true
  }

  /** As a broker does. The loop of a task sees to the timestamps of changelogs. */
  private checkRules({ sent, subTopology }: Running, changes: readonly StoreChange[]): void {
    const { limits, topology } = this.run
    if (limits === undefined) return
    const topics = new Map(subTopology.stores.map((store) => [store.name, changelogTopic(topology.name, store)]))
    const stored = changes.map((change) => ({ ...change, topic: topics.get(change.store) ?? '', timestamp: this.now }))
    for (const { topic, key, value, timestamp } of [...sent, ...stored]) {
      const { maxBytes, isCompacted, beforeMs, afterMs } = limits(topic)
      const problems = {
        size: (value?.length ?? 0) > maxBytes,
        key: isCompacted && key === null,
        fraction: !Number.isInteger(timestamp),
        timestamp: timestamp < this.now - beforeMs || timestamp > this.now + afterMs,
      }
      for (const [what, isWrong] of Object.entries(problems))
        if (isWrong) this.failed.push(`${topic} refuses a commit: ${what}`)
    }
  }

  private start(running: Running): Task {
    const { subTopology, partition, database, times } = running
    const { topology } = this.deployed
    const { idleMs, mayRepeat = false, limits } = this.run
    return new Task({
      application: topology.name,
      subTopology,
      partition,
      host: {
        read: (store, key) => database.get(store)?.get(latin1(key)),
        keys: (store, range) => scanInMemory(database.get(store)?.keys() ?? [], range),
        global: (name) => {
          throw new Error(`there is no global table ${name}`)
        },
        mustPause: () => --this.workLeft <= 0,
        send: (record) => void running.sent.push(record),
        failed: (error) => void this.failed.push(error.message),
        ...(limits && { limits }),
      },
      checksState: limits !== undefined,
      now: this.now,
      idleMs,
      commitMs: COMMIT_MS,
      mayRepeat,
      gracePeriods: this.gracePeriods,
      cacheBytes: 2000,
      pageSize: 3,
      writers: Object.fromEntries(
        subTopology.sources.map(({ topic }) => [
          topic,
          writersOf(topology, topic).flatMap((writer) =>
            this.taskNumbers(writer).map((number) => `${writer.id}_${number}`),
          ),
        ]),
      ),
      times,
    })
  }

  private append(record: OutputRecord): void {
    const partition =
      record.partition ?? (record.key === null ? 0 : partitionOfKey(record.key, this.partitions(record.topic)))
    const log = (this.log(record.topic)[partition] ??= [])
    log.push({ ...record, partition, offset: log.length, writtenAt: this.now })
  }

  private log(topic: string): Written[][] {
    let log = this.logs.get(topic)
    if (log === undefined) this.logs.set(topic, (log = Array.from({ length: PARTITIONS }, () => [])))
    return log
  }
}

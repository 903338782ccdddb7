// Runs a program's real task loops through simulated days of input, crashes and deployments. The clock jumps from one
// event to the next. No cluster is used, because its heartbeats would not tolerate such jumps.
import { json, type RecordHeader, text } from '@millrace/client'
import { describe, type Description } from '../../src/graph/describe.ts'
import { withGracePeriods } from '../../src/graph/history.ts'
import type { Topology } from '../../src/graph/topology.ts'
import { inputTopics } from '../../src/run/input/logs.ts'
import { gracePeriodHistory } from '../../src/run/versions/task-version.ts'
import { countTasks } from '../../src/run/topics.ts'
import { MemoryTopics, PARTITIONS, type Written } from './memory-topics.ts'
import { SteppedTask, type SteppingOptions } from './stepped-task.ts'

/** A guard against endless loops. A typical run needs a few hundred rounds. */
const MAX_ROUNDS = 5000

/** A record that a producer writes at the time `at`. */
export interface Arrival {
  readonly at: number
  readonly topic: string
  readonly key: string | null
  readonly value: unknown
  /** The event time. */
  readonly timestamp: number
  /** The record's timestamp, if it differs from the event time. The event time is then read from a header. */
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
  /**
   * With `stop`, the worker commits and stops. With `crash`, it stops without a commit. With `slow`, it takes seconds
   * per record.
   */
  readonly kind: 'stop' | 'crash' | 'slow'
  /** One of the two workers, or both of them. */
  readonly worker: 0 | 1 | 'all'
  readonly from: number
  readonly to: number
}

export interface Outcome {
  /** The records of the topic `out`. */
  readonly out: readonly Written[]
  /** The messages of step errors, and of commit errors that would stop a real worker. */
  readonly failed: readonly string[]
  readonly topics: MemoryTopics
}

export interface Run extends SteppingOptions {
  readonly topology: Topology
  readonly arrivals: readonly Arrival[]
  readonly disturbances: readonly Disturbance[]
  readonly deployments?: readonly Deployment[]
  /** The start and end of the simulated time. */
  readonly from: number
  readonly to: number
}

export class Timeline {
  private readonly run: Run
  private readonly topics: MemoryTopics
  private readonly failed: string[] = []
  private readonly clock = { now: (): number => this.now }
  private tasks: SteppedTask[] = []
  private description: Description | undefined
  private now: number

  constructor(run: Run) {
    this.run = run
    this.now = run.from
    this.topics = new MemoryTopics(this.clock, run)
  }

  async play(): Promise<Outcome> {
    const { topology, disturbances, from, to, idleMs, random } = this.run
    const arrivals = [...this.run.arrivals]
    const deployments = [{ at: from, topology }, ...(this.run.deployments ?? [])]
    const edges = [
      ...disturbances.flatMap((disturbance) => [disturbance.from, disturbance.to]),
      ...deployments.map(({ at }) => at),
    ]
    edges.sort((a, b) => a - b)
    for (let [rounds, busyAt] = [0, from]; this.now < to; rounds++) {
      if (rounds > MAX_ROUNDS) throw new Error(`tasks write without an end, at ${new Date(this.now).toISOString()}`)
      while ((arrivals[0]?.at ?? Infinity) <= this.now) this.write(arrivals.shift() as Arrival)
      while ((deployments[0]?.at ?? Infinity) <= this.now) await this.deploy(deployments.shift() as Deployment)
      if (await this.stepTasks()) {
        busyAt = this.now
        this.now += random.int(5, 100)
        continue
      }
      // Also run the tasks 1 ms before the next event, so that they see time pass while they have no records.
      const next = [arrivals[0]?.at ?? Infinity, edges.find((edge) => edge > this.now) ?? Infinity]
      const stops = [...next.flatMap((time) => [time - 1, time]), ...this.tasks.map(({ wakeAt }) => wakeAt)]
      this.now = Math.min(
        to,
        this.now + 3_600_000,
        ...[...stops, busyAt + idleMs + 1].filter((time) => time > this.now),
      )
    }
    return { out: this.topics.records('out'), failed: this.failed, topics: this.topics }
  }

  private write({ topic, key, value, timestamp, recordTimestamp = timestamp }: Arrival): void {
    this.topics.append({
      topic,
      key: key === null ? null : text.encode(key),
      value: value === null ? null : json().encode(value),
      headers: [{ key: 'at', value: text.encode(`${timestamp}`) }],
      timestamp: recordTimestamp,
    })
  }

  private async deploy({ topology, inputPartitions = PARTITIONS }: Deployment): Promise<void> {
    const { topics, clock, failed } = this
    for (const task of this.tasks) await task.stop()
    topics.inputPartitions = inputPartitions
    this.description = withGracePeriods(describe(topology), this.description)
    const counts = new Map(topology.parts.flatMap(inputTopics).map((topic) => [topic, topics.partitionCount(topic)]))
    const shared = { topology, counts, topics, clock, failed, gracePeriods: gracePeriodHistory(this.description) }
    this.tasks = topology.parts.flatMap((subTopology) =>
      Array.from(
        { length: countTasks(subTopology, counts) },
        (_, partition) => new SteppedTask({ ...shared, subTopology, partition }, this.run),
      ),
    )
  }

  /** Resolves with whether any task has done something. */
  private async stepTasks(): Promise<boolean> {
    const active = this.run.disturbances.filter(({ from, to }) => from <= this.now && this.now < to)
    let isBusy = false
    for (const task of this.run.random.shuffled(this.tasks)) {
      const kinds = active.filter(({ worker }) => worker === 'all' || worker === task.worker).map(({ kind }) => kind)
      const down = kinds.find((kind) => kind !== 'slow')
      if (down === 'stop') await task.stop()
      else if (down === 'crash') task.crash()
      else if (await task.step({ isSlow: kinds.length > 0 })) isBusy = true
    }
    return isBusy
  }
}

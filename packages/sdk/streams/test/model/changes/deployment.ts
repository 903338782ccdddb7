// A test harness for one application on a test cluster. It manages the application's topics and real workers, and
// performs operator actions such as resetting offsets.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { json, type NewOffset } from '@millrace/client'
import type { Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { quickenHeartbeats } from '../../run/heartbeats.ts'
import { connectionFor, LOG } from '../../run/application.ts'
import type { KeyedResult, Sent } from './ledger.ts'
import { appOf, INPUTS, type Program, type Result } from './programs.ts'

/** One key for each of the two partitions. */
export const KEYS = ['a', 'd'] as const
const POLL_INTERVAL_MS = 30
/** The timeout, counted in polls instead of time so that a busy machine does not fail the test. */
const MAX_POLLS = 2000

export interface Running {
  readonly worker: Worker
  readonly program: Program
  /** The error that stopped the worker, if any. */
  error: Error | null
}

export class Deployment implements AsyncDisposable {
  running: readonly Running[] = []
  private readonly cluster: TestCluster
  private readonly name: string
  private readonly directory: string

  constructor(cluster: TestCluster, name: string, directory: string) {
    this.cluster = cluster
    this.name = name
    this.directory = directory
  }

  async create(): Promise<void> {
    const { cluster, name } = this
    await cluster.client.admin.createTopics(
      [...INPUTS, 'users'].map((topic) => ({ name: `${name}.${topic}`, partitions: 2 })),
    )
    await cluster.send(
      `${name}.users`,
      KEYS.map((key) => ({ key, value: '"ada"', timestamp: 1 })),
    )
  }

  /** Deletes the records of the users topic, as retention would. */
  async forgetUsers(): Promise<void> {
    for (const partition of [0, 1]) await this.cluster.client.admin.deleteRecords(`${this.name}.users`, partition, 1)
  }

  /** Starts a worker, and rejects if its version is refused. */
  async start(
    program: Program,
    { disk, dropState }: { readonly disk: number; readonly dropState: readonly string[] },
  ): Promise<Running> {
    const { cluster, name, directory } = this
    const options = {
      stateDir: join(directory, `${disk}`),
      dropState,
      sessionTimeout: '5m',
      commitInterval: 5,
    } as const
    const app = appOf(name, program)
    const worker = quickenHeartbeats(await app.run({ ...(await connectionFor(cluster, app)), log: LOG, ...options }))
    const running: Running = { worker, program, error: null }
    worker.finished.catch((error: Error) => void (running.error = error))
    this.running = [...this.running, running]
    return running
  }

  async stop(some: readonly Running[] = this.running): Promise<void> {
    this.running = this.running.filter((entry) => !some.includes(entry))
    await Promise.all(some.map(({ worker }) => worker.close()))
  }

  async send(records: readonly Sent[]): Promise<void> {
    for (const input of INPUTS) {
      const own = records.filter((record) => record.input === input)
      await this.cluster.send(
        `${this.name}.${input}`,
        own.map(({ id, key, timestamp }) => ({ key, value: `${id}`, timestamp })),
      )
    }
  }

  offsets(): Promise<readonly NewOffset[]> {
    return this.cluster.client.admin.groups.offsets(this.name)
  }

  /** Sets the group's offsets without metadata, as an operator's tool would. */
  async setOffsets(offsets: readonly NewOffset[]): Promise<void> {
    await this.cluster.client.admin.groups.alterOffsets(
      this.name,
      offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
    )
  }

  async expireOffsets(): Promise<void> {
    await this.cluster.client.admin.groups.delete(this.name)
  }

  /** Waits until all tasks have processed their inputs. If a worker stops first, returns its error. */
  async settle(): Promise<Error | null> {
    for (let polls = 0; polls < MAX_POLLS; polls++) {
      const error = this.running.find((entry) => entry.error !== null)?.error
      if (error) return error
      if (await this.isSettled()) return null
      await sleep(POLL_INTERVAL_MS)
    }
    return new Error(`the tasks do not go on: ${JSON.stringify(this.running.map(({ worker }) => worker.tasks))}`)
  }

  results(): Promise<readonly KeyedResult[]> {
    return this.cluster.records(`${this.name}.out`, { value: json<Result>() })
  }

  /** Stops the workers, and removes the application from the cluster. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    const { admin } = this.cluster.client
    const topics = (await admin.listTopics()).map(({ name }) => name)
    await admin.deleteTopics(topics.filter((topic) => /^[^.-]+/.exec(topic)?.[0] === this.name))
  }

  private async isSettled(): Promise<boolean> {
    const { name, running } = this
    const tasks = running.flatMap(({ worker }) => worker.tasks)
    const versions = [...new Set(running.map(({ program }) => program))].map((version) =>
      appOf(name, version).describe('json'),
    )
    const started = new Set(tasks.map(({ id }) => id.slice(0, id.lastIndexOf('-'))))
    if (started.size < Math.min(...versions.map(({ parts }) => parts.length))) return false
    if (tasks.some(({ state }) => state !== 'running')) return false
    // Do not wait for repartition topics to be consumed while two application versions are running. The sub-topology
    // that reads such a topic may have no tasks until the upgrade completes.
    const internal = versions.length === 1 ? versions.flatMap(({ internalTopics }) => internalTopics) : []
    const between = internal.filter(({ kind }) => kind === 'repartition').map((topic) => topic.name)
    return (
      (await this.isRead(
        [...INPUTS, 'users'].map((topic) => `${name}.${topic}`),
        0,
      )) &&
      // Allow a lag of one offset for the transaction marker.
      (await this.isRead(between, 1)) &&
      this.isRead([`${name}.out`], Infinity, 1)
    )
  }

  /** Whether these topics have no open transaction, and the group lags by at most `slack` offsets in each partition. */
  private async isRead(topics: readonly string[], slack: number, partitions = 2): Promise<boolean> {
    if (topics.length === 0) return true
    const { admin } = this.cluster.client
    const topicPartitions = topics.flatMap((topic) =>
      Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
    )
    const stable = await admin.partitionOffsets(topicPartitions, 'last-stable')
    const [ends, committed] = await Promise.all([admin.partitionOffsets(topicPartitions, 'latest'), this.offsets()])
    return topicPartitions.every(({ topic, partition }, at) => {
      const offset = committed.find((commit) => commit.topic === topic && commit.partition === partition)?.offset ?? 0
      return stable[at] === ends[at] && offset + slack >= (ends[at] ?? Infinity)
    })
  }
}

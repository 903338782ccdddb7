// Runs a producer of jobs and the queue workers that handle them, while workers and brokers are killed or paused.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Fault, inject } from '../../harness/cluster/fault-plan.ts'
import { PacedWriter } from '../../harness/cluster/members/paced-writer.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../harness/cluster/local-cluster.ts'
import { SupervisedProcess } from '../../harness/cluster/supervised-process.ts'
import { JournalReader } from './journal.ts'
import { Tally, type Verdict } from './tally.ts'
import type { WorkerOptions } from './worker-program.ts'

export const BROKERS = 3
/** A short lock duration, so that a paused worker's jobs are redelivered quickly. */
export const LOCK_MS = 6_000
export const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  `group.share.record.lock.duration.ms=${LOCK_MS}`,
  `group.share.session.timeout.ms=${LOCK_MS}`,
  'group.share.heartbeat.interval.ms=1000',
  // Raise the delivery limit, because each kill uses up one delivery attempt of the jobs in progress.
  'group.share.delivery.count.limit=10',
]

const PROGRAM = fileURLToPath(new URL('worker-program.ts', import.meta.url))
const GROUP = 'workers'
const TOPIC = 'jobs'
/** How long the workers may need to start, and to do the remaining jobs after the last fault. */
const FINISH_MS = 180_000
const PROGRESS_MS = 5_000

export interface Sizes {
  readonly jobs: number
  readonly workers: number
  readonly processes: number
  readonly partitions: number
  readonly durationMs: number
}

export interface Outcome extends Verdict {
  readonly written: number
  /** How often a worker gave up, so that its process had to be started again. */
  readonly crashes: number
  /** Descriptions of any other problems. */
  readonly trouble: readonly string[]
}

/** One run of the queue workers and their producer. Call `stop` to clean up. */
export class QueueRun {
  private readonly cluster: Cluster
  private readonly sizes: Sizes
  private readonly client: Client
  private readonly writer: PacedWriter
  private readonly journals: readonly JournalReader[]
  private readonly processes: readonly SupervisedProcess[]
  private readonly tally = new Tally()

  constructor(cluster: Cluster, sizes: Sizes) {
    const { bootstrap } = cluster
    this.cluster = cluster
    this.sizes = sizes
    this.client = createClient({ bootstrap })
    this.writer = new PacedWriter(bootstrap, {
      rate: (sizes.jobs * 1000) / sizes.durationMs,
      count: sizes.jobs,
      record: (job) => ({ topic: TOPIC, partition: job % sizes.partitions, value: String(job) }),
    })
    const directory = join(cluster.directory, 'workers')
    mkdirSync(directory)
    const files = Array.from({ length: sizes.processes }, (_, at) => join(directory, `process-${at + 1}`))
    const all = Array.from({ length: sizes.workers }, (_, at) => at + 1)
    this.journals = files.map((file) => new JournalReader(file))
    this.processes = files.map((file, at) => {
      const workers = all.filter((worker) => worker % sizes.processes === at)
      const args: WorkerOptions = { bootstrap, group: GROUP, topic: TOPIC, file, workers, lockMs: LOCK_MS }
      return new SupervisedProcess([PROGRAM, JSON.stringify(args)], `${file}.err`)
    })
  }

  /**
   * Starts the workers, waits until they have all joined the group, and then starts the writer. Resolves when the first
   * job is done.
   */
  async begin(): Promise<void> {
    const { admin } = this.client
    const { partitions, workers } = this.sizes
    await admin.createTopic({ name: TOPIC, partitions, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } })
    for (const process of this.processes) process.start()
    await waitFor('all workers are in the group', FINISH_MS, async () => {
      const [group] = await admin.groups.describe([GROUP])
      return (group?.members.length ?? 0) >= workers ? true : null
    })
    this.writer.start()
    await waitFor('the first job is done', FINISH_MS, () => (this.done() > 0 ? true : null))
  }

  progress(): string {
    return `${this.writer.acknowledged.length} written, ${this.done()} done`
  }

  fail(fault: Fault): Promise<void> {
    return inject(fault, this.processes, this.cluster)
  }

  /** Waits until all jobs are written and the group has finished them, stops the workers, and checks what they did. */
  async finish(waiting: () => void): Promise<Outcome> {
    const { writer, processes, tally } = this
    const timer = setInterval(waiting, PROGRESS_MS)
    await writer.finished()
    const trouble = [...writer.failures]
    await waitFor('the group finishes all jobs', FINISH_MS, () => this.isFinished()).catch((error: unknown) =>
      trouble.push(String(error)),
    )
    clearInterval(timer)
    await Promise.all(processes.map((process) => process.stop()))
    this.done()
    const crashes = processes.reduce((sum, process) => sum + process.crashes, 0)
    return { written: writer.acknowledged.length, ...tally.verdict(writer.acknowledged), crashes, trouble }
  }

  /** Stops all processes except the cluster's. */
  async stop(): Promise<void> {
    await Promise.all(this.processes.map((process) => process.stop()))
    await this.writer.stop()
    await this.client.close()
  }

  /** Reads the new part of the journals, and returns the number of jobs that are done. */
  private done(): number {
    for (const journal of this.journals) for (const entry of journal.next()) this.tally.add(entry)
    return this.tally.done.size
  }

  private async isFinished(): Promise<true> {
    await sleep(500)
    const { total } = await this.client.admin.groups.lag(GROUP)
    if (total !== 0) throw new Error(`its lag is ${total}`)
    return true
  }
}

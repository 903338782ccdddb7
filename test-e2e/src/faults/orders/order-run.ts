// Runs a producer of orders and a consumer group that handles them, while workers and brokers are killed or paused.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { CommitMonitor } from '../../harness/cluster/members/commit-monitor.ts'
import { PacedWriter } from '../../harness/cluster/members/paced-writer.ts'
import { checkOrders, type Verdict } from './check-orders.ts'
import { type Fault, inject } from '../../harness/cluster/fault-plan.ts'
import { type Order, readHandlings } from './handlings.ts'
import type { OrderClient, WorkerOptions } from './order-clients.ts'
import { SupervisedProcess } from '../../harness/cluster/supervised-process.ts'

const PROGRAM = fileURLToPath(new URL('worker-program.ts', import.meta.url))
const GROUP = 'order-handling'
const TOPIC = 'orders'
const PARTITIONS = 12
const CUSTOMERS = 1_000
/** How often committed offsets are read. */
const MONITOR_MS = 100
/** How long the group may need to handle the remaining orders after the last fault. */
const FINISH_MS = 180_000

export interface RunOptions {
  readonly client: OrderClient
  readonly workers: number
  readonly orders: number
  readonly durationMs: number
  readonly sessionMs: number
}

export interface Outcome extends Verdict {
  /** How often a client gave up, so that its worker had to be started again. */
  readonly crashes: number
  /** Descriptions of any other problems. */
  readonly trouble: readonly string[]
}

/** Returns the order with this index. Customers place orders round-robin. */
function orderOf(index: number): Order {
  return { customer: `customer-${index % CUSTOMERS}`, number: Math.floor(index / CUSTOMERS) }
}

/** One run of the order workers and their producer. Call `stop` to clean up. */
export class OrderRun {
  private readonly cluster: Cluster
  private readonly client: Client
  private readonly writer: PacedWriter
  private readonly files: readonly string[]
  private readonly workers: readonly SupervisedProcess[]
  private monitor: CommitMonitor | null = null

  constructor(cluster: Cluster, options: RunOptions) {
    this.cluster = cluster
    this.client = createClient({ bootstrap: cluster.bootstrap })
    const record = (index: number) => {
      const order = orderOf(index)
      return { topic: TOPIC, key: order.customer, value: JSON.stringify(order) }
    }
    const rate = (options.orders * 1000) / options.durationMs
    this.writer = new PacedWriter(cluster.bootstrap, { rate, count: options.orders, record })
    const directory = join(cluster.directory, 'workers')
    mkdirSync(directory)
    this.files = Array.from({ length: options.workers }, (_, at) => join(directory, `worker-${at + 1}`))
    this.workers = this.files.map((file) => {
      const { client, sessionMs } = options
      const args: WorkerOptions = { client, sessionMs, bootstrap: cluster.bootstrap, group: GROUP, topic: TOPIC, file }
      return new SupervisedProcess([PROGRAM, JSON.stringify(args)], `${file}.err`)
    })
  }

  /**
   * Starts the workers, waits until they have all joined the group, and then starts the writer. Resolves when the first
   * orders are committed.
   */
  async begin(): Promise<void> {
    const configs = { 'min.insync.replicas': '2' }
    await this.client.admin.createTopic({ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs })
    for (const worker of this.workers) worker.start()
    await waitFor('all workers are in the group', FINISH_MS, async () => {
      const [group] = await this.client.admin.groups.describe([GROUP])
      return group?.state === 'Stable' && group.members.length === this.workers.length ? true : null
    })
    this.writer.start()
    this.monitor = new CommitMonitor(this.client, GROUP, MONITOR_MS)
    await waitFor('the first commit', FINISH_MS, () => (this.committed > 0 ? true : null))
  }

  get acknowledged(): number {
    return this.writer.acknowledged.length
  }

  /** The number of committed orders. */
  get committed(): number {
    const last = [...(this.monitor?.history.values() ?? [])].map((seen) => seen.at(-1)?.offset ?? 0)
    return last.reduce((sum, offset) => sum + offset, 0)
  }

  /** Kills or pauses the fault's processes, and then brings them back. */
  fail(fault: Fault): Promise<void> {
    return inject(fault, this.workers, this.cluster)
  }

  /** Waits until all orders are written and committed, stops the workers, and checks what they did. */
  async finish(): Promise<Outcome> {
    await this.writer.finished()
    const trouble = [...this.writer.failures]
    await waitFor('all orders are committed', FINISH_MS, async () => {
      const ends = await this.ends()
      const open = ends.filter((end, partition) => end !== (this.monitor?.history.get(partition)?.at(-1)?.offset ?? 0))
      if (open.length > 0) throw new Error(`${open.length} partitions have uncommitted orders`)
      return true
    }).catch((error: unknown) => trouble.push(String(error)))
    await Promise.all(this.workers.map((worker) => worker.stop()))
    await this.monitor?.stop()
    trouble.push(...(this.monitor?.trouble ?? []))
    const verdict = checkOrders({
      acknowledged: this.writer.acknowledged.map(orderOf),
      handlings: this.files.map(readHandlings),
      commits: this.monitor?.history ?? new Map(),
    })
    return { ...verdict, crashes: this.workers.reduce((sum, { crashes }) => sum + crashes, 0), trouble }
  }

  /** Stops all processes except the cluster's. */
  async stop(): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.stop()))
    await this.writer.stop()
    await this.monitor?.stop()
    await this.client.close()
  }

  private async ends(): Promise<readonly (number | null)[]> {
    const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: TOPIC, partition }))
    return this.client.admin.partitionOffsets(partitions, 'latest')
  }
}

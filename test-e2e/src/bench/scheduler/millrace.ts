import { scheduleTopic } from '@millrace/base'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { type Client, createClient, type Producer, text } from '@millrace/client'
import { readMetric, waitFor } from '../../harness/cluster/cluster-view.ts'
import { residentBytes } from '../../harness/cluster/proc.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../harness/cluster/local-cluster.ts'

const TOPIC = 'reminders'
const TIMEOUT_MS = 900_000

/** A three-node cluster in which both the target topic and its schedule topic have three replicas. */
export class MillraceSystem implements AsyncDisposable {
  onDelivery: (value: string) => void = () => undefined
  private readonly cluster: Cluster
  private readonly client: Client
  private readonly producer: Producer
  private scheduled = 0

  private constructor(cluster: Cluster) {
    this.cluster = cluster
    this.client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
    this.producer = this.client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  }

  static async start(): Promise<MillraceSystem> {
    const system = new MillraceSystem(await startCluster(3, FEW_INTERNAL_PARTITIONS))
    const configs = { 'min.insync.replicas': '2' }
    await system.client.admin.createTopic({ name: TOPIC, partitions: 6, replicationFactor: 3, configs })
    void system.consume()
    return system
  }

  async schedule(records: readonly { readonly value: string; readonly dueMs: number }[]): Promise<void> {
    await this.producer.sendAll(
      records.map(({ value, dueMs }) => {
        const key = `order-${this.scheduled++}`
        return { topic: TOPIC, key, value, deliverAt: dueMs, scheduleId: key }
      }),
    )
  }

  async memoryBytes(): Promise<number> {
    return readMetric(await this.leader(), 'millrace_scheduler_index_bytes')
  }

  async residentBytes(): Promise<number> {
    return residentBytes((await this.leader()).pid)
  }

  /** Resolves when at least `count` delayed records are waiting on the leader. */
  async indexed(count: number): Promise<void> {
    const isComplete = async (): Promise<true | null> =>
      (await readMetric(await this.leader(), 'millrace_scheduler_waiting_records')) >= count || null
    await waitFor(`${count} waiting records`, TIMEOUT_MS, isComplete, 200)
  }

  async killLeader(): Promise<void> {
    await (await this.leader()).kill('SIGKILL')
  }

  async killAll(): Promise<void> {
    await Promise.all(this.cluster.nodes.map((node) => node.kill('SIGKILL')))
  }

  startAll(): Promise<void> {
    return this.cluster.startAll()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close({ timeoutMs: 0 })
    await this.cluster.close()
  }

  private async consume(): Promise<void> {
    for await (const batch of this.client.consumer({ assign: [{ topic: TOPIC }], value: text }).batches())
      for (const { value } of batch) this.onDelivery(value ?? '')
  }

  private async leader(): Promise<ProcessNode> {
    const { partitions } = await this.client.metadata(scheduleTopic(TOPIC), { refresh: true })
    return this.cluster.node(partitions[0]?.leader ?? -1)
  }
}

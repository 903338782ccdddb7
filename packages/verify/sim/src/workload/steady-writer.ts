import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import { ProduceApi } from '@millrace/protocol'
import { hostOf } from '../run/plan/action.ts'
import type { SimClient } from './client.ts'
import { encodeValues } from './produce-batch.ts'

const RETRY_US = 100_000
export const WRITE_TIMEOUT_MS = 5_000

/** A topic with one partition, and the load on it. */
export interface SteadyTopic {
  readonly name: string
  /** The replicas as positions in a list of the nodes, which begins with the degraded node. */
  readonly positions: readonly number[]
  readonly minInSync: number
  readonly acks: 1 | -1
  /** The time between two records. */
  readonly intervalUs: number
  readonly recordBytes: number
}

export interface Write {
  readonly name: string
  readonly dueUs: number
  /** The time of the first acknowledgement, or Infinity. */
  ackedUs: number
}

/** A broker's promise that a record is at an offset. A record that was retried may have several. */
export interface Acknowledgement {
  readonly name: string
  readonly offset: number
  readonly broker: number
  readonly atUs: number
}

/**
 * Writes to one partition at a fixed rate. A record's latency counts from the time at which it was due. The writer
 * takes the leader from the committed metadata, so it measures the cluster and not a client's metadata refresh.
 */
export class SteadyWriter {
  readonly topic: SteadyTopic
  readonly writes: Write[] = []
  readonly acknowledgements: Acknowledgement[] = []
  private readonly client: SimClient
  private readonly committed: () => PartitionImage
  /** The brokers that have a request in flight. A request that hangs on a former leader holds up nothing. */
  private readonly busy = new Set<number>()
  private isStopped = false

  constructor(topic: SteadyTopic, client: SimClient, committed: () => PartitionImage) {
    this.topic = topic
    this.client = client
    this.committed = committed
    client.after(client.draw.between(0, RETRY_US), () => this.addRecord())
  }

  get partition(): PartitionImage {
    return this.committed()
  }

  get hasRequestInFlight(): boolean {
    return this.busy.size > 0
  }

  /** Whether a record that became due at or after this time is acknowledged. */
  hasWrittenSince(us: number): boolean {
    return (this.writes.findLast(({ ackedUs }) => ackedUs !== Infinity)?.dueUs ?? -1) >= us
  }

  stop(): void {
    this.isStopped = true
  }

  private addRecord(): void {
    if (this.isStopped) return
    const { client, writes, topic } = this
    const write = { name: `${topic.name}:${writes.length}`, dueUs: client.nowUs, ackedUs: Infinity }
    writes.push(write)
    this.sendUntilAcked(write)
    client.after(topic.intervalUs, () => this.addRecord())
  }

  /** Only the newest record is retried, because its batch includes all that wait. */
  private sendUntilAcked(write: Write): void {
    if (this.isStopped || write.ackedUs !== Infinity || write !== this.writes.at(-1)) return
    this.send()
    this.client.after(RETRY_US, () => this.sendUntilAcked(write))
  }

  private send(): void {
    const { client, topic, busy } = this
    const broker = this.partition.leader
    if (broker === -1 || busy.has(broker)) return
    const connection = client.connections.to({ host: hostOf(broker), port: 9092 })
    if (connection === null) return
    const batch = this.writes.filter(({ ackedUs }) => ackedUs === Infinity)
    const values = batch.map(({ name }) => ({ name, padding: topic.recordBytes }))
    const records = encodeValues(values, { timestampMs: client.nowMs, codec: 'none' })
    const topicData = [{ name: topic.name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }]
    const request = { transactionalId: null, acks: topic.acks, timeoutMs: WRITE_TIMEOUT_MS, topicData }
    busy.add(broker)
    connection.request(ProduceApi, connection.version(ProduceApi), request, (response) => {
      busy.delete(broker)
      const produced = response?.responses[0]?.partitionResponses[0]
      if (produced?.errorCode !== ErrorCode.NONE) return
      for (const [at, write] of batch.entries()) {
        write.ackedUs = Math.min(write.ackedUs, client.nowUs)
        this.acknowledgements.push({ name: write.name, offset: produced.baseOffset + at, broker, atUs: client.nowUs })
      }
    })
  }
}

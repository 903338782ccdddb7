import { ErrorCode, type Uuid } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import { encodeBatch, isControl, readRecords, splitBatches } from '@millrace/records'
import type { LogSlice } from '@millrace/storage'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { VirtualCluster } from './virtual-cluster.ts'

export const BROKERS = [1, 2, 3]

interface KeyedRecord {
  readonly key: string
  readonly value: string | null
}

const decode = (bytes: Uint8Array | null): string | null => bytes && new TextDecoder().decode(bytes)

/** One partition with a replica on each of three brokers, in virtual time. */
export class VirtualPartition {
  readonly cluster: VirtualCluster
  private readonly topicId: Uuid

  private constructor(cluster: VirtualCluster, topicId: Uuid) {
    this.cluster = cluster
    this.topicId = topicId
  }

  static async created(
    seed: string,
    configs: Readonly<Record<string, string>>,
    properties: Readonly<Record<string, string>> = {},
  ): Promise<VirtualPartition> {
    const cluster = new VirtualCluster(
      seed,
      BROKERS.length,
      new Map([['log.cleaner.backoff.ms', '100'], ...Object.entries(properties)]),
    )
    const { controller } = cluster
    await cluster.until(() => BROKERS.every((id) => (controller.image.brokers.get(id)?.generations.length ?? 0) > 0))
    const partition = new VirtualPartition(cluster, controller.createTopic('t', [BROKERS], configs))
    await partition.inSync()
    return partition
  }

  get image(): PartitionImage {
    return this.cluster.controller.partition('t')
  }

  /** Returns a broker's replica, or null if the broker is not serving it. */
  replica(id: number): BrokerReplica | null {
    const found = id === -1 ? ErrorCode.LEADER_NOT_AVAILABLE : this.cluster.replica(id, this.topicId, 0)
    return typeof found === 'number' ? null : (found as BrokerReplica)
  }

  /** Waits until these brokers are the ISR, and know that the leader's whole log is committed. */
  async inSync(ids: readonly number[] = BROKERS): Promise<void> {
    const isDone = (): boolean => {
      const { isr, leader } = this.image
      const led = this.replica(leader)
      const isCurrent = (id: number): boolean => this.replica(id)?.machine.highWatermark === led?.log.endOffset
      return (
        led?.leaderError() === ErrorCode.NONE &&
        isr.toSorted((a, b) => a - b).join() === ids.join() &&
        ids.every(isCurrent)
      )
    }
    if (!(await this.cluster.until(isDone)))
      throw new Error(`${ids.join()} are not in sync: ${JSON.stringify(this.image)}`)
  }

  /** Returns whether the record was acknowledged within a second. */
  async put(key: string, value: string | null, timestamp = 1_767_225_600_000): Promise<boolean> {
    const record = { timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }
    const answers: ErrorCode[] = []
    this.replica(this.image.leader)?.produced.append(encodeBatch([record]), -1, (error) => answers.push(error))
    for (let waited = 0; waited < 1000 && answers.length === 0; waited += 20) await this.cluster.pass(20)
    return answers[0] === ErrorCode.NONE
  }

  /** The keys of all records in a broker's log, in order. */
  async keys(id: number): Promise<readonly string[]> {
    return (await this.records(id)).map(({ key }) => key)
  }

  /** The keys that exist according to a broker's log, with their latest values. */
  async values(id: number): Promise<Record<string, string | null>> {
    const latest = new Map((await this.records(id)).map(({ key, value }) => [key, value]))
    return Object.fromEntries([...latest].filter(([, value]) => value !== null))
  }

  private async records(id: number): Promise<readonly KeyedRecord[]> {
    const { log } = this.replica(id) as BrokerReplica
    const records: KeyedRecord[] = []
    for (let offset = log.logStart; offset < log.endOffset;) {
      const slice = await this.cluster.answer<LogSlice>((answered) => {
        const now = log.read(offset, 1 << 20, log.endOffset, (_, late) => answered(late))
        if (now !== null) answered(now)
      })
      for (const batch of slice.parts.flatMap(splitBatches))
        for (const { key, value } of readRecords(batch, 0))
          records.push({ key: isControl(batch, 0) ? 'marker' : (decode(key) ?? ''), value: decode(value) })
      offset = slice.nextOffset
    }
    return records
  }

  deleteRecords(offset: number): Promise<ErrorCode> {
    return this.cluster.answer((answered) => this.replica(this.image.leader)?.deleteRecords(offset, answered))
  }

  /** Kills all brokers, and makes this one the leader, uncleanly if necessary. */
  async failOverTo(id: number): Promise<void> {
    const { cluster } = this
    for (const running of cluster.running) cluster.kill(running)
    // Fence the brokers again, because a heartbeat that was still in flight may have unfenced a dead one.
    await cluster.pass(100)
    for (const dead of BROKERS) cluster.controller.fence(dead)
    cluster.start(id)
    await cluster.until(() => !cluster.broker(id).status().fenced)
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions: [{ topic: 't', partition: 0 }] })
    if (!(await cluster.until(() => this.replica(id)?.leaderError() === ErrorCode.NONE)))
      throw new Error(`${id} does not lead: ${JSON.stringify(this.image)}`)
  }

  /** Starts the brokers that are down, and waits until all are in sync. */
  async recover(): Promise<void> {
    for (const id of BROKERS) if (!this.cluster.running.includes(id)) this.cluster.start(id)
    await this.inSync()
  }

  /** How many lines of the brokers' logs contain the text. */
  logged(text: string): number {
    return this.cluster.log.lines.filter(({ event }) => event.includes(text)).length
  }
}

import { randomUuid, type Uuid } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { Donor, LogIdentity } from '@millrace/storage'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { BrokerEnv } from '../env.ts'
import { CheckReplicaApi, ReadForRepairApi } from './peer-apis.ts'

interface PartitionId {
  readonly topicId: Uuid
  readonly partition: number
}

type WantedBatches = Parameters<Donor>[0]

function readRequest(
  { topic, topicId, incarnation, partition }: LogIdentity,
  wanted: WantedBatches,
  skipBytes: number,
): LogIdentity & WantedBatches & { readonly skipBytes: number } {
  return { topic, topicId, incarnation, partition, ...wanted, skipBytes }
}

/** The requests to the other replicas of a partition. */
export class Peers {
  private readonly env: BrokerEnv
  private readonly image: ClusterImage
  private readonly requests: BrokerRequests

  constructor(env: BrokerEnv, image: ClusterImage, requests: BrokerRequests) {
    this.env = env
    this.image = image
    this.requests = requests
  }

  /** Returns the other replicas, and then all brokers, which may have a former copy. `turn` rotates both lists. */
  donors(log: LogIdentity, turn: number): readonly Donor[] {
    const replicas = this.image.partition(log.topicId, log.partition)?.replicas ?? []
    const others = replicas.filter((id) => id !== this.env.config.nodeId)
    const rotated = (ids: readonly number[]): number[] => [...ids.slice(turn % Math.max(ids.length, 1)), ...ids]
    const brokers = new Set([...rotated(others), ...rotated([...this.image.brokers.keys()])])
    return Array.from(brokers, (broker) => this.donor(log, broker))
  }

  private donor(log: LogIdentity, broker: number): Donor {
    return (wanted, done) => {
      const pieces: Uint8Array[] = []
      const readFrom = (skipBytes: number, expectedBytes: number | null): void =>
        this.requests.send(broker, ReadForRepairApi, readRequest(log, wanted, skipBytes), (response) => {
          if (response === null || response.donation === null) return done(null)
          const { batches, totalBytes, ...state } = response.donation
          // Compaction has rewritten the batch between two pieces.
          if (totalBytes !== (expectedBytes ?? totalBytes)) return done(null)
          pieces.push(batches)
          if (skipBytes + batches.length < totalBytes) readFrom(skipBytes + batches.length, totalBytes)
          else done({ ...state, batches: Buffer.concat(pieces) })
        })
      if (this.image.brokers.get(broker)?.fenced === false) readFrom(0, null)
      else done(null)
    }
  }

  /**
   * Calls `found` if the broker has the batches. It also does so if the broker gives no answer, as one of an older
   * release does, because that replica is then a consumer's only chance.
   */
  mayServe(log: LogIdentity, broker: number, wanted: WantedBatches, found: (needsRepair: boolean) => void): void {
    this.requests.send(broker, ReadForRepairApi, readRequest(log, wanted, 0), (response) => {
      if (response === null || response.donation !== null) found(response?.needsRepair ?? false)
    })
  }

  inSync({ topicId, partition }: PartitionId): readonly number[] {
    return this.image.partition(topicId, partition)?.isr.filter((id) => id !== this.env.config.nodeId) ?? []
  }

  /**
   * Returns a function that makes the other in-sync replicas scrub their logs. Call it regularly, until `found` reports
   * that one of them is intact.
   */
  intactSearch({ topicId, partition }: PartitionId, found: () => void): () => void {
    const { world } = this.env
    const request = { topicId, partition, id: randomUuid(world.random) }
    return () => {
      for (const broker of this.inSync(request))
        this.requests.send(broker, CheckReplicaApi, request, (response) => {
          if (response?.isIntact === true && this.inSync(request).includes(broker)) found()
        })
    }
  }
}

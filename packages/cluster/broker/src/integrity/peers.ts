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

  private donor({ topic, topicId, incarnation, partition }: LogIdentity, broker: number): Donor {
    return (wanted, done) => {
      if (this.image.brokers.get(broker)?.fenced !== false) return done(null)
      this.requests.send(broker, ReadForRepairApi, { topic, topicId, incarnation, partition, ...wanted }, (response) =>
        done(response?.donation ?? null),
      )
    }
  }

  /**
   * Calls `found` if the broker has the batches. It also does so if the broker gives no answer, as one of an older
   * release does, because that replica is then a consumer's only chance.
   */
  mayServe(log: LogIdentity, broker: number, wanted: Parameters<Donor>[0], found: () => void): void {
    const { topic, topicId, incarnation, partition } = log
    this.requests.send(broker, ReadForRepairApi, { topic, topicId, incarnation, partition, ...wanted }, (response) => {
      if (response === null || response.donation !== null) found()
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

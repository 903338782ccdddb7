import { ErrorCode, type World } from '@millrace/base'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import type { ReplicaProducers } from '../replicas/replica-producers.ts'

/** The parts of a replica that the check for long transactions needs. */
export interface HeldPartition {
  readonly topic: string
  readonly partition: number
  readonly producers: Pick<ReplicaProducers, 'firstOpenOffset' | 'all'>
  /** Returns NONE if the replica is the leader. */
  leaderError(): ErrorCode
}

/** The oldest open transaction of a partition, as this broker has seen it. */
interface Oldest {
  readonly firstOffset: number
  readonly seenUs: number
  isReported: boolean
}

/**
 * Warns about transactions that block a partition's consumers for more than half of `transaction.max.timeout.ms`. The
 * coordinator aborts transactions that time out, so these either have a very long timeout or are hanging.
 */
export class LongTransactions {
  private readonly world: Pick<World, 'clock' | 'log'>
  private oldest = new Map<HeldPartition, Oldest>()

  constructor(world: Pick<World, 'clock' | 'log'>) {
    this.world = world
  }

  check(replicas: Iterable<HeldPartition>, properties: ReadonlyMap<string, string>): void {
    const limitUs = (parseInteger(brokerConfigValue(properties, 'transaction.max.timeout.ms')) / 2) * 1000
    const nowUs = this.world.clock.monotonicUs()
    const present = new Map<HeldPartition, Oldest>()
    for (const replica of replicas) {
      const { firstOpenOffset } = replica.producers
      if (firstOpenOffset === Infinity || replica.leaderError() !== ErrorCode.NONE) continue
      const known = this.oldest.get(replica)
      const oldest =
        known?.firstOffset === firstOpenOffset
          ? known
          : { firstOffset: firstOpenOffset, seenUs: nowUs, isReported: false }
      present.set(replica, oldest)
      if (oldest.isReported || nowUs - oldest.seenUs < limitUs) continue
      oldest.isReported = true
      this.report(replica, (nowUs - oldest.seenUs) / 1_000_000)
    }
    this.oldest = present
  }

  private report({ topic, partition, producers }: HeldPartition, seconds: number): void {
    const { firstOpenOffset } = producers
    for (const { producerId, txnStartOffset } of producers.all())
      if (txnStartOffset === firstOpenOffset)
        return this.world.log.warn(
          { topic, partition, producerId, firstOffset: firstOpenOffset, openForSeconds: Math.round(seconds) },
          `an open transaction blocks read_committed consumers: run "millrace transaction describe --topic ${topic}:${partition}" to find its producer, and abort it`,
        )
  }
}

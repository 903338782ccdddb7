import { ErrorCode, partitionKey } from '@millrace/base'
import { KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientWorld } from '../world.ts'

interface Write {
  readonly group: string
  readonly partitions: readonly string[]
}

interface Renewal {
  readonly group: string
  /**
   * The partitions whose offsets a transaction may have changed since this renewal began. A renewal recommits offsets
   * so that they do not expire.
   */
  readonly changed: Set<string>
  /** The partitions whose offsets the renewal is committing. */
  readonly claimed: Set<string>
  /**
   * Resolves with true once the renewal's commit request can no longer take effect, or with false if it got no
   * response.
   */
  readonly answered: Promise<boolean>
}

interface RenewalControls {
  /**
   * Returns whether the renewal may recommit this partition's offset. If so, any transaction that commits an offset for
   * the partition waits for the renewal.
   */
  readonly claim: (partition: TopicPartition) => boolean
  /**
   * Reports that the renewal's commit got no response. Until the renewal ends, a transaction that commits an offset for
   * one of the claimed partitions fails instead of waiting. Waiting would block the revocation of the consumer's
   * partitions.
   */
  readonly unanswered: () => void
}

const byProcess = new WeakMap<object, OffsetWrites>()

/**
 * Keeps an offset renewal (recommitting an offset so that it does not expire) from undoing a transaction's commit.
 * Kafka has no conditional commit, so this race would otherwise be possible:
 *
 * 1. A member reads the committed offset 100 in order to renew it.
 * 2. A record arrives, and its transaction commits 101.
 * 3. The renewal commits 100, and the next owner of the partition handles the record again.
 */
export class OffsetWrites {
  private readonly transactional = new Set<Write>()
  private readonly renewals = new Set<Renewal>()

  /** Returns the process-wide instance. It is shared because a consumer and its producer may use different clients. */
  static of(world: ClientWorld): OffsetWrites {
    const process = world.process ?? world
    const writes = byProcess.get(process) ?? new OffsetWrites()
    byProcess.set(process, writes)
    return writes
  }

  /**
   * Calls `send`, which adds offsets to a transaction. If an offset renewal is committing any of the same partitions,
   * waits for that renewal first.
   */
  async inTransaction(
    { group, offsets }: { readonly group: string; readonly offsets: readonly TopicPartition[] },
    send: () => Promise<void>,
  ): Promise<void> {
    const write = { group, partitions: offsets.map(partitionKey) }
    const renewals = [...this.renewals].filter((renewal) => renewal.group === group)
    this.transactional.add(write)
    try {
      for (const { changed } of renewals) for (const name of write.partitions) changed.add(name)
      for (const { claimed, answered } of renewals)
        if (write.partitions.some((name) => claimed.has(name)) && !(await answered)) {
          const why = 'the consumer is rejoining, because an offset renewal got no response. Retry the transaction'
          throw new KafkaError(ErrorCode.REBALANCE_IN_PROGRESS, `group ${group}`, why)
        }
      await send()
    } finally {
      this.transactional.delete(write)
    }
  }

  /**
   * Runs an offset renewal. `renew` reads the stable offsets, and may recommit each one for which `claim` returns true.
   */
  async renewing(group: string, renew: (controls: RenewalControls) => Promise<void>): Promise<void> {
    const { promise: answered, resolve } = Promise.withResolvers<boolean>()
    const inFlight = [...this.transactional].flatMap((write) => (write.group === group ? write.partitions : []))
    const renewal = { group, changed: new Set(inFlight), claimed: new Set<string>(), answered }
    this.renewals.add(renewal)
    const claim = (partition: TopicPartition): boolean => {
      if (renewal.changed.has(partitionKey(partition))) return false
      renewal.claimed.add(partitionKey(partition))
      return true
    }
    try {
      await renew({ claim, unanswered: () => resolve(false) })
    } finally {
      this.renewals.delete(renewal)
      resolve(true)
    }
  }
}

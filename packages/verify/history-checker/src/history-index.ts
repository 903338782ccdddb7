import { getOrInsert } from '@millrace/base'
import { logName, type Operation, type TopicPartition } from './operation.ts'

/** A value and the send that wrote it. */
export interface Sender {
  readonly operation: Operation
  /** The index of the value in its batch. */
  readonly at: number
}

/** A value that was read at an offset, and the first poll that returned it. */
export interface Reader {
  readonly value: string
  readonly operation: Operation
}

/** All operations on one partition, in order, and the log content that polls returned. */
export class PartitionHistory {
  readonly topic: string
  readonly partition: number
  readonly sends: Operation[] = []
  readonly polls: Operation[] = []
  readonly lookups: Operation[] = []
  readonly read = new Map<number, Reader>()
  /** The offsets that the final read returned. */
  readonly readInTheEnd = new Set<number>()
  /** Every known offset of a value, from polls and acknowledgements. */
  readonly offsetsByValue = new Map<string, number[]>()
  /** Each client's first poll after it was assigned the partition. These polls start at a committed offset. */
  readonly afterClaims = new Set<Operation>()
  /** Records below this offset may have been deleted, so they need not exist. */
  deletable = 0
  /** The log start offset in the final read, or null if it is unknown. */
  finalStart: number | null = null
  /** The high watermark in the final read, or null if that read did not cover the partition. */
  finalEnd: number | null = null
  /**
   * Whether the partition has transactional writes. If so, readers see gaps in the offsets, at control records and
   * aborted records.
   */
  hasTransactions = false
  /** Whether the final read did not reach the end of the partition. */
  isUnread = false
  private survivors: ReadonlySet<string> | null = null
  private readonly claimants = new Set<string>()

  constructor({ topic, partition }: TopicPartition) {
    this.topic = topic
    this.partition = partition
  }

  addPoll(poll: Operation): void {
    const { values, final, client, highWatermark = -1 } = poll
    this.polls.push(poll)
    for (const { value, offset } of values) {
      const first = this.read.get(offset)
      if (first === undefined) this.read.set(offset, { value, operation: poll })
      if (first?.value !== value) this.addOffset(value, offset)
      if (final === true) this.readInTheEnd.add(offset)
    }
    if (final === true) this.ends(Math.max(highWatermark, (values.at(-1)?.offset ?? -1) + 1))
    if (values.length > 0 && this.claimants.delete(client)) this.afterClaims.add(poll)
  }

  addLookup(lookup: Operation): void {
    const { final, asked, answer = -1 } = lookup
    this.lookups.push(lookup)
    if (final !== true || answer < 0) return
    if (asked === 'earliest') this.finalStart = Math.max(this.finalStart ?? 0, answer)
    if (asked === 'earliest' || asked === 'latest') this.ends(answer)
  }

  addClaim({ client }: Operation): void {
    this.claimants.add(client)
  }

  addOffset(value: string, offset: number): void {
    const known = this.offsetsByValue.get(value)
    if (known === undefined) this.offsetsByValue.set(value, [offset])
    else if (!known.includes(offset)) known.push(offset)
  }

  /**
   * Names the violation when a record is not at its offset. It is a `loss` only if the record can be nowhere else:
   * after a rollback, two records may have had one offset, and either may have survived.
   */
  describeAbsence(loss: string, value: string, detail: string): readonly [invariant: string, detail: string] {
    this.survivors ??= new Set(
      this.polls.flatMap(({ final, values }) => (final === true ? values.map((read) => read.value) : [])),
    )
    if (!this.isUnread && !this.survivors.has(value)) return [loss, `${value} ${detail}`]
    return ['reassigned-offset', `${value} ${detail}; the record itself ${this.isUnread ? 'may have' : 'has'} survived`]
  }

  private ends(at: number): void {
    this.finalEnd = Math.max(this.finalEnd ?? 0, at)
  }
}

/** A history, indexed by partition and by value. */
export class HistoryIndex {
  readonly partitions: readonly PartitionHistory[]
  readonly senders = new Map<string, Sender>()
  /** All successful InitProducerId operations. */
  readonly producers: Operation[] = []
  /**
   * Whether the history ends with a complete final read. If so, a value that this read did not return is not in the
   * log.
   */
  readonly complete: boolean
  private readonly byName = new Map<string, PartitionHistory>()
  /** Topics that had a retention limit at any time. */
  private readonly retained = new Set<string>()
  /** The transactions from which a `read_committed` consumer has read at least one record. */
  private readonly seen = new Set<string>()

  constructor(history: readonly Operation[]) {
    for (const operation of history) this.add(operation)
    this.partitions = [...this.byName.values()]
    this.complete = history.some(({ final }) => final === true)
    for (const partition of this.partitions) {
      if (this.retained.has(partition.topic)) partition.deletable = Number.POSITIVE_INFINITY
      if (partition.hasTransactions) this.addSeen(partition)
    }
  }

  of(operation: Operation): PartitionHistory {
    const name = logName(operation)
    return getOrInsert(this.byName, name, () => new PartitionHistory(operation))
  }

  /**
   * Whether a write is visible to `read_committed` consumers. Once such a consumer has read from a transaction, the
   * transaction counts as committed, even if its producer never learned the outcome.
   */
  isVisible({ transaction }: Operation): boolean {
    if (transaction === undefined || transaction.outcome === 'committed') return true
    return transaction.outcome === 'unknown' && this.seen.has(transaction.name)
  }

  /**
   * Whether the send's values must never be lost. That is the case if the send was acknowledged with acks=all and its
   * transaction, if any, is known to have committed.
   */
  isCommitted(send: Operation): boolean {
    return isAcknowledged(send) && this.isVisible(send)
  }

  private add(operation: Operation): void {
    switch (operation.kind) {
      case 'send':
        return this.addSend(operation, this.of(operation))
      case 'poll':
        return this.of(operation).addPoll(operation)
      case 'lookup':
        return this.of(operation).addLookup(operation)
      case 'claim':
        return this.of(operation).addClaim(operation)
      case 'init-producer':
        if (operation.outcome === 'ok') this.producers.push(operation)
        return
      case 'admin':
        return this.addAdmin(operation)
      default:
    }
  }

  private addSend(operation: Operation, partition: PartitionHistory): void {
    partition.sends.push(operation)
    partition.hasTransactions ||= operation.transaction !== undefined
    operation.values.forEach(({ value, offset }, at) => {
      this.senders.set(value, { operation, at })
      if (offset >= 0) partition.addOffset(value, offset)
    })
  }

  /** Records what an admin request may have deleted. Only rejected requests are known to have had no effect. */
  private addAdmin(operation: Operation): void {
    const { asked, outcome, topic, from = -1 } = operation
    if (outcome === 'fail') return
    if (asked === 'retention') this.retained.add(topic)
    if (asked !== 'delete-records') return
    const partition = this.of(operation)
    partition.deletable = Math.max(partition.deletable, from < 0 ? Number.POSITIVE_INFINITY : from)
  }

  private addSeen({ polls }: PartitionHistory): void {
    for (const { committedOnly, values } of polls)
      if (committedOnly === true)
        for (const { value } of values) {
          const name = this.senders.get(value)?.operation.transaction?.name
          if (name !== undefined) this.seen.add(name)
        }
  }
}

/**
 * Whether the send was acknowledged with acks=all. The offsets of such a send must never be reused for other records.
 */
export function isAcknowledged({ acks, outcome }: Operation): boolean {
  return acks === -1 && outcome === 'ok'
}

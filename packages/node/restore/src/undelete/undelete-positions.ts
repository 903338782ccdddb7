// Replays the coordinators' logs to find the groups' last positions in deleted topics, and the outcomes of open
// transactions. The replay continues past the restore point, so that groups do not reprocess the records that they
// consumed between the restore point and the deletion.
import { getOrInsert, scheduleTarget, type Uuid, ZERO_UUID } from '@millrace/base'
import {
  decodeSnapshotRecord,
  decodeTransactionRecord,
  type SharePartitionKey,
  type ShareState,
  TransactionStatus,
} from '@millrace/broker'
import { decodeWithHeaders, type RestoredOffset } from '@millrace/groups'
import {
  baseOffset,
  isControl,
  isTransactional,
  producerId,
  readControl,
  readRecords,
  recordCount,
} from '@millrace/records'
import type { TransactionOutcome } from './topic-calls.ts'

/** The IDs of the deleted topics, by name. */
export type DeletedTopics = ReadonlyMap<string, Uuid>

/** Replays one partition of an internal topic. */
export interface Replay {
  add(batch: Uint8Array, when: { readonly isAfterPoint: boolean }): void
  /** Whether the result of the replay depends on an open transaction. `stableEnd` is the log's last stable offset. */
  isPending?(stableEnd: number): boolean
}

export type GroupOffset = SharePartitionKey & RestoredOffset
export type QueueState = SharePartitionKey & ShareState

/**
 * An offset commit in `__consumer_offsets`. Of two commits for the same group and partition, the one with the higher
 * `logOffset` wins, even if its transaction ended first.
 */
interface Commit {
  readonly logOffset: number
  readonly value: GroupOffset | null
}

/** Replays `__consumer_offsets`. Tombstones after the restore point come from the topic's deletion, and are ignored. */
export class OffsetReplay implements Replay {
  private readonly topics: DeletedTopics
  private readonly commits = new Map<string, Commit>()
  /** The commits of open transactions, by producer ID. */
  private readonly pending = new Map<number, Map<string, Commit>>()

  constructor(topics: DeletedTopics) {
    this.topics = topics
  }

  get offsets(): GroupOffset[] {
    return [...this.commits.values()].flatMap(({ value }) => value ?? [])
  }

  isPending(stableEnd: number): boolean {
    return [...this.pending.values()].some((own) => [...own.values()].some(({ logOffset }) => logOffset >= stableEnd))
  }

  add(batch: Uint8Array, { isAfterPoint }: { readonly isAfterPoint: boolean }): void {
    if (isControl(batch, 0)) return this.endTransaction(batch)
    for (const { key, value, headers } of readRecords(batch, 0)) {
      const record = key && decodeWithHeaders({ key, value, headers })
      if (record?.name !== 'offsetCommit') continue
      const { groupId, topic, partition } = record.key
      const topicId = this.topics.get(topic)
      if (topicId === undefined) continue
      const own = [topicId, ZERO_UUID].includes(record.value?.topicId ?? '') ? record.value : null
      if (own === null && isAfterPoint) continue
      const into = isTransactional(batch, 0)
        ? getOrInsert(this.pending, producerId(batch, 0), () => new Map<string, Commit>())
        : this.commits
      into.set(`${topicId}/${partition}/${groupId}`, {
        logOffset: baseOffset(batch, 0),
        value: own && {
          groupId,
          topicId,
          partition,
          offset: own.offset,
          leaderEpoch: own.leaderEpoch,
          metadata: own.metadata,
        },
      })
    }
  }

  private endTransaction(marker: Uint8Array): void {
    const pending = this.pending.get(producerId(marker, 0)) ?? []
    this.pending.delete(producerId(marker, 0))
    if (recordCount(marker, 0) === 0 || readControl(marker, 0).type !== 'commit') return
    for (const [key, commit] of pending)
      if (commit.logOffset > (this.commits.get(key)?.logOffset ?? -1)) this.commits.set(key, commit)
  }
}

/** Replays `__share_group_state`. */
export class QueueReplay implements Replay {
  private readonly topicIds: ReadonlySet<Uuid>
  private readonly byKey = new Map<string, QueueState>()

  constructor(topics: DeletedTopics) {
    this.topicIds = new Set(topics.values())
  }

  get states(): QueueState[] {
    return [...this.byKey.values()]
  }

  add(batch: Uint8Array, { isAfterPoint }: { readonly isAfterPoint: boolean }): void {
    for (const { key, value } of readRecords(batch, 0)) {
      const record = key && decodeSnapshotRecord(key, value)
      if (record === null || !this.topicIds.has(record.key.topicId)) continue
      const { snapshot } = record
      const name = `${record.key.topicId}/${record.key.partition}/${record.key.groupId}`
      // After the restore point, do not let a tombstone or an initial state (epoch 0) replace a known state. An active
      // group writes an empty initial state as soon as the topic is undeleted.
      if (isAfterPoint && this.byKey.has(name) && (snapshot?.snapshotEpoch ?? 0) === 0) continue
      if (snapshot === null) this.byKey.delete(name)
      else this.byKey.set(name, { ...record.key, ...snapshot })
    }
  }
}

/**
 * A transaction that was in progress at the restore point and involved one of the deleted topics. Its outcome is
 * unknown if compaction has removed the record of how it ended.
 */
export interface FollowedTransaction extends TransactionOutcome {
  readonly transactionalId: string
  readonly startMs: number
  readonly isUnknown: boolean
}

const OUTCOMES = new Map<number, TransactionOutcome['outcome']>([
  [TransactionStatus.Ongoing, 'open'],
  [TransactionStatus.PrepareCommit, 'commit'],
  [TransactionStatus.CompleteCommit, 'commit'],
])

/** Replays `__transaction_state`. */
export class TransactionReplay implements Replay {
  private readonly topics: DeletedTopics
  private readonly byId = new Map<string, FollowedTransaction>()

  constructor(topics: DeletedTopics) {
    this.topics = topics
  }

  get transactions(): FollowedTransaction[] {
    return [...this.byId.values()]
  }

  add(batch: Uint8Array, { isAfterPoint }: { readonly isAfterPoint: boolean }): void {
    for (const { key, value } of readRecords(batch, 0)) {
      const record = key && decodeTransactionRecord(key, value)
      if (record === null) continue
      const { transactionalId, state } = record
      const known = this.byId.get(transactionalId)
      const next = state && {
        transactionalId,
        ...state,
        outcome: OUTCOMES.get(state.status) ?? 'abort',
        isUnknown: false,
      }
      if (!isAfterPoint) {
        if (next?.partitions?.some(({ topic }) => this.topics.has(topic)) === true) this.byId.set(transactionalId, next)
        else this.byId.delete(transactionalId)
      } else if (known?.outcome === 'open') {
        const isSame = next?.producerId === known.producerId && next.startMs === known.startMs
        this.byId.set(
          transactionalId,
          isSame ? this.undoDelivery(next) : { ...known, outcome: 'abort', isUnknown: true },
        )
      }
    }
  }

  /**
   * Treats a scheduler's transaction as aborted if it committed after the restore point, and both the schedule topic
   * and the target topic are being restored.
   *
   * Such a transaction writes records to the target and tombstones to the schedule topic. The restore point may contain
   * only the tombstones, so committing would lose the records. After an abort, they are delivered again.
   */
  private undoDelivery(transaction: FollowedTransaction): FollowedTransaction {
    const { transactionalId: schedule, outcome } = transaction
    const isDelivery = this.topics.has(schedule) && this.topics.has(scheduleTarget(schedule) ?? '')
    return isDelivery && outcome === 'commit' ? { ...transaction, outcome: 'abort' } : transaction
  }
}

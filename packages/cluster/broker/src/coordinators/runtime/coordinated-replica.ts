import type { ErrorCode, Uuid } from '@millrace/base'
import type { PartitionLog } from '@millrace/storage'
import type { CoordinatedTransactions } from '../../transactions/types.ts'
import type { AppendCallback } from '../../types.ts'

/** The part of a replica that a coordinator uses. */
export interface CoordinatedReplica {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly log: Pick<PartitionLog, 'logStart' | 'endOffset' | 'read'>
  readonly machine: {
    readonly role: 'leader' | 'follower' | 'none'
    readonly leaderEpoch: number
    readonly highWatermark: number
  }
  readonly settings: { readonly config: { readonly maxMessageBytes: number }; readonly isLoading?: boolean }
  /** Why the replica cannot be used; NONE when it can. */
  readonly outOfService: ErrorCode
  readonly produced: {
    /** Why an append would be rejected now; NONE when it would be accepted. */
    appendRejection(acks: 0 | 1 | -1): ErrorCode
    append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback): void
  }
  readonly transactions: CoordinatedTransactions
  /** Calls `moved` when the high watermark rises. Returns a function that unsubscribes. */
  watch(moved: () => void): () => void
}

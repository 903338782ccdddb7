import { ErrorCode, LIMITS, type Uuid } from '@millrace/base'
import type { AlterPartition, AlterResult } from '@millrace/replication'
import type { AlterPartitionAnswer, AlterPartitionItem, BrokerFrame } from '@millrace/rpc'
import { replicaKey } from '../disk-moves/move-list.ts'
import type { BrokerCounters } from '../metrics.ts'

export interface AlterPartitionRequestsDeps {
  brokerEpoch(): number
  readonly counters: BrokerCounters
  /** Sends a frame to the controller. Returns false if there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
  /** Schedules a call of `flush` at the end of this turn. */
  schedule(): void
}

/** The partition leader that requests an ISR change and receives the response. */
export interface RequestingLeader {
  readonly topicId: Uuid
  readonly partition: number
  step(input: { readonly kind: 'alterReply'; readonly requestId: number; readonly result: AlterResult }): void
}

interface Request {
  readonly replica: RequestingLeader
  readonly alter: AlterPartition
}

/**
 * Sends ISR changes to the controller for the partitions that this broker leads. Requests are batched, with at most one
 * in flight per partition and a limit on the total.
 *
 * If the session breaks, requests complete with `sessionLost` and each partition's state machine retries.
 */
export class AlterPartitionRequests {
  private readonly deps: AlterPartitionRequestsDeps
  private readonly unsent = new Map<RequestingLeader, Request>()
  /** The in-flight requests, keyed by partition (see `toKey`). */
  private readonly sent = new Map<string, Request>()

  constructor(deps: AlterPartitionRequestsDeps) {
    this.deps = deps
  }

  submit(replica: RequestingLeader, alter: AlterPartition): void {
    this.sent.delete(replicaKey(replica))
    this.unsent.set(replica, { replica, alter })
    this.deps.schedule()
  }

  forget(replica: RequestingLeader): void {
    this.unsent.delete(replica)
    if (this.sent.size === 0 || this.sent.get(replicaKey(replica))?.replica !== replica) return
    this.sent.delete(replicaKey(replica))
    if (this.unsent.size > 0) this.deps.schedule()
  }

  /** Sends the queued requests. Call it at the end of each turn and when a session becomes active. */
  flush(): void {
    while (this.unsent.size > 0 && this.sent.size < LIMITS.isrChangesInFlight) {
      const batch: Request[] = []
      for (const request of this.unsent.values()) if (batch.push(request) === LIMITS.isrChangesPerRequest) break
      const brokerEpoch = this.deps.brokerEpoch()
      if (!this.deps.sendFrame({ kind: 'alterPartitions', brokerEpoch, items: batch.map(toItem) })) return
      for (const request of batch) {
        this.unsent.delete(request.replica)
        this.sent.set(replicaKey(request.replica), request)
      }
    }
  }

  replies(replies: readonly AlterPartitionAnswer[]): void {
    for (const reply of replies) {
      const request = this.sent.get(replicaKey(reply))
      if (request === undefined || request.alter.requestId !== reply.requestId) continue
      this.sent.delete(replicaKey(reply))
      if (reply.error === ErrorCode.NONE) this.deps.counters.isrChanges++
      request.replica.step({ kind: 'alterReply', requestId: reply.requestId, result: toResult(reply) })
    }
    if (this.unsent.size > 0) this.deps.schedule()
  }

  /** Called when the session ends. The controller may or may not have applied the in-flight requests. */
  sessionLost(): void {
    for (const [key, { replica, alter }] of this.sent) {
      this.sent.delete(key)
      replica.step({ kind: 'alterReply', requestId: alter.requestId, result: { kind: 'lost' } })
    }
  }
}

function toItem({ replica, alter }: Request): AlterPartitionItem {
  const { requestId, leaderEpoch, partitionEpoch, isr, resignsTo = [], successor = null } = alter
  return {
    topicId: replica.topicId,
    partition: replica.partition,
    requestId,
    leaderEpoch,
    partitionEpoch,
    isr,
    resignsTo,
    successor,
  }
}

function toResult({ error, isr, partitionEpoch, leaderEpoch }: AlterPartitionAnswer): AlterResult {
  return error === ErrorCode.NONE ? { kind: 'applied', isr, partitionEpoch, leaderEpoch } : { kind: 'rejected', error }
}

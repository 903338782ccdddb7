import { ErrorCode, LIMITS, type Uuid } from '@millrace/base'
import type { AlterPartition, AlterResult } from '@millrace/replication'
import type { AlterPartitionAnswer, AlterPartitionItem, BrokerFrame } from '@millrace/rpc'
import type { BrokerCounters } from '../metrics.ts'

export interface AlterRequestsParts {
  brokerEpoch(): number
  readonly counters: BrokerCounters
  /** False while there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
  /** Schedules a call of `flush` at the end of this turn. */
  schedule(): void
}

/** The leader of a partition, which receives the response. */
export interface RequestingLeader {
  readonly topicId: Uuid
  readonly partition: number
  step(input: { readonly kind: 'alterReply'; readonly requestId: number; readonly result: AlterResult }): void
}

interface Request {
  readonly replica: RequestingLeader
  readonly alter: AlterPartition
  sent: boolean
}

/**
 * Asks the controller to change the ISRs of the partitions that this broker leads. Each partition has one request at a time; one message
 * batches those of many. A request whose session breaks completes as `lost`, and the partition's state machine retries it.
 */
export class AlterRequests {
  private readonly parts: AlterRequestsParts
  private readonly requests = new Map<RequestingLeader, Request>()
  private unsent = false

  constructor(parts: AlterRequestsParts) {
    this.parts = parts
  }

  ask(replica: RequestingLeader, alter: AlterPartition): void {
    this.requests.set(replica, { replica, alter, sent: false })
    this.unsent = true
    this.parts.schedule()
  }

  forget(replica: RequestingLeader): void {
    this.requests.delete(replica)
  }

  /** To be called at the end of each turn, and when a session becomes active. */
  flush(): void {
    if (!this.unsent) return
    const waiting = [...this.requests.values()].filter(({ sent }) => !sent)
    for (let from = 0; from < waiting.length; from += LIMITS.isrChangesPerRequest) {
      const some = waiting.slice(from, from + LIMITS.isrChangesPerRequest)
      const brokerEpoch = this.parts.brokerEpoch()
      if (!this.parts.sendFrame({ kind: 'alterPartitions', brokerEpoch, items: some.map(itemOf) })) return
      for (const request of some) request.sent = true
    }
    this.unsent = false
  }

  replies(replies: readonly AlterPartitionAnswer[]): void {
    const byPartition = new Map<string, Request>()
    for (const request of this.requests.values())
      byPartition.set(`${request.replica.topicId}/${request.replica.partition}`, request)
    for (const reply of replies) {
      const request = byPartition.get(`${reply.topicId}/${reply.partition}`)
      if (request === undefined || request.alter.requestId !== reply.requestId) continue
      if (this.requests.get(request.replica) === request) this.requests.delete(request.replica)
      if (reply.error === ErrorCode.NONE) this.parts.counters.isrChanges++
      request.replica.step({ kind: 'alterReply', requestId: reply.requestId, result: resultOf(reply) })
    }
  }

  /** The session ended: the controller may or may not have applied the requests that were sent. */
  lost(): void {
    for (const { replica, alter, sent } of this.requests.values()) {
      if (!sent) continue
      this.requests.delete(replica)
      replica.step({ kind: 'alterReply', requestId: alter.requestId, result: { kind: 'lost' } })
    }
  }
}

function itemOf({ replica, alter }: Request): AlterPartitionItem {
  const { requestId, leaderEpoch, partitionEpoch, isr, resignsTo = [] } = alter
  return {
    topicId: replica.topicId,
    partition: replica.partition,
    requestId,
    leaderEpoch,
    partitionEpoch,
    isr,
    resignsTo,
  }
}

function resultOf({ error, isr, partitionEpoch, leaderEpoch }: AlterPartitionAnswer): AlterResult {
  return error === ErrorCode.NONE ? { kind: 'applied', isr, partitionEpoch, leaderEpoch } : { kind: 'rejected', error }
}

import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  ConsumerGroupHeartbeatApi,
  FetchApi,
  HeartbeatApi,
  JoinGroupApi,
  OffsetCommitApi,
  SyncGroupApi,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import type { Log, Logs } from './logs.ts'
import { REBALANCE_MS, SESSION_MS } from './plan.ts'
import type { WatchedProcess } from './watched-process.ts'

type ResponseHandler = (response: { readonly errorCode: number } | null) => void

const OF_MEMBERS: readonly number[] = [ErrorCode.NONE, ErrorCode.REBALANCE_IN_PROGRESS]
const OF_STRANGERS: readonly number[] = [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH]

/** The traffic between a member and its coordinator. */
export class GroupTraffic {
  /** The highest offsets that the coordinator has accepted from this member. */
  readonly stored = new Map<Log, number>()
  /** Whether the coordinator has ever responded that it does not know the member. */
  wasRemoved = false
  private readonly process: WatchedProcess
  private readonly logs: Logs
  private confirmedMs = 0
  private joins = 0

  constructor(process: WatchedProcess, logs: Logs) {
    this.process = process
    this.logs = logs
    process.watch(HeartbeatApi, () => this.heartbeat())
    process.watch(ConsumerGroupHeartbeatApi, () => this.heartbeat())
    process.watch(JoinGroupApi, () => this.join())
    process.watch(SyncGroupApi, () => this.join())
    this.watchCommits()
    this.watchTransactions()
  }

  /** How long ago the session expired, from the member's point of view. Negative while it is valid. */
  get overdueMs(): number {
    // Allow extra time while a JoinGroup request is pending, because a classic member's session cannot expire while the
    // member waits for the others to rejoin.
    return this.process.now() - this.confirmedMs - SESSION_MS - (this.joins > 0 ? REBALANCE_MS : 0)
  }

  private heartbeat(): ResponseHandler {
    const sentMs = this.process.now()
    return (response) => this.answered(response?.errorCode ?? -1, sentMs)
  }

  private join(): ResponseHandler {
    this.joins++
    return (response) => {
      this.joins--
      this.answered(response?.errorCode ?? -1, this.process.now())
    }
  }

  private answered(errorCode: number, asOfMs: number): void {
    if (OF_MEMBERS.includes(errorCode)) this.confirmedMs = Math.max(this.confirmedMs, asOfMs)
    if (OF_STRANGERS.includes(errorCode)) this.wasRemoved = true
  }

  private watchCommits(): void {
    const { process, logs } = this
    process.watch(OffsetCommitApi, ({ topics }) => {
      const sentMs = process.now()
      const offsets = new Map<Log | undefined, number>()
      for (const { topicId, partitions } of topics)
        for (const entry of partitions) offsets.set(logs.find(topicId, entry.partitionIndex), entry.committedOffset)
      for (const [log, offset] of offsets) if (log !== undefined) logs.committing(log, offset, process.name)
      return (response) => {
        for (const { topicId, partitions } of response?.topics ?? [])
          for (const { partitionIndex, errorCode } of partitions) {
            const log = logs.find(topicId, partitionIndex)
            this.answered(errorCode, sentMs)
            if (log === undefined || errorCode !== ErrorCode.NONE) continue
            const offset = offsets.get(log) ?? 0
            this.stored.set(log, Math.max(this.stored.get(log) ?? 0, offset))
            log.start ??= offset
          }
      }
    })
  }

  /**
   * Watches transactional offset commits. These requests carry no topic ID, and a topic name is ambiguous once the
   * topic has been recreated. The name is therefore resolved to the ID that the member used in its latest fetch.
   */
  private watchTransactions(): void {
    const { process, logs } = this
    const fetched = new Map<string, string>()
    process.watch(FetchApi, ({ topics }) => {
      for (const { topicId } of topics) fetched.set(logs.find(topicId, 0)?.topicPartition.topic ?? '', topicId)
      return () => undefined
    })
    process.watch(TxnOffsetCommitApi, ({ topics }) => {
      for (const { name, partitions } of topics)
        for (const { partitionIndex, committedOffset } of partitions) {
          const log = logs.find(fetched.get(name) ?? ZERO_UUID, partitionIndex)
          if (log !== undefined) logs.committing(log, committedOffset, process.name)
        }
      return () => undefined
    })
  }
}

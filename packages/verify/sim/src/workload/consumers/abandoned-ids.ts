import { ErrorCode } from '@millrace/base'
import {
  HeartbeatApi,
  JoinGroupApi,
  LeaveGroupApi,
  OffsetCommitApi,
  SyncGroupApi,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import type { ConsumersContext } from './context.ts'
import { SESSION_MS } from './plan.ts'
import type { WatchedProcess } from './watched-process.ts'

const STALL_MS = SESSION_MS / 3

type Result = { readonly errorCode: number } | null
type CommitResponse = { readonly topics: readonly { readonly partitions: readonly Result[] }[] } | null

/**
 * Checks that a member of a classic group does not stall a rebalance by joining under a new ID while the group still
 * waits for its former one. Such a stall ends with the session, too soon for the deadlines of `partition-progress`.
 */
export function checkAbandonedIds(process: WatchedProcess, { fail }: ConsumersContext): void {
  /** The IDs that the group has accepted, and has neither removed nor reported as unknown. */
  const ids = new Set<string>()
  const onResult = (memberId: string, result: Result): void => {
    if (result?.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) ids.delete(memberId)
  }
  const onCommit = (memberId: string, response: CommitResponse): void =>
    response?.topics.flatMap(({ partitions }) => partitions).forEach((result) => onResult(memberId, result))
  process.watch(HeartbeatApi, (request) => (response) => onResult(request.memberId, response))
  process.watch(SyncGroupApi, (request) => (response) => onResult(request.memberId, response))
  process.watch(OffsetCommitApi, (request) => (response) => onCommit(request.memberId, response))
  process.watch(TxnOffsetCommitApi, (request) => (response) => onCommit(request.memberId, response))
  process.watch(LeaveGroupApi, ({ members }) => (response) => {
    if (response?.errorCode === ErrorCode.NONE) for (const { memberId } of members) ids.delete(memberId)
  })
  process.watch(JoinGroupApi, ({ memberId }) => {
    const former = [...ids].find((id) => id !== memberId)
    const stalled = (): void =>
      fail('rebalance-progress', `${process.name} has waited ${STALL_MS} ms to join, and never left as ${former}`)
    const timer = former === undefined ? null : process.after(STALL_MS, stalled)
    return (response) => {
      timer?.cancel()
      if (response?.errorCode !== ErrorCode.NONE) return onResult(memberId, response)
      ids.clear()
      ids.add(response.memberId)
    }
  })
}

import { HEALTH, type Timers } from '@millrace/base'
import type { RaftInput, RaftStatus } from '@millrace/raft'

const POLL_MS = 20

interface Leader {
  readonly status: RaftStatus
  step(input: RaftInput): void
}

/**
 * Appends a no-op entry, and reports the voters that have it on disk in time. While the metadata log is idle, nothing
 * else reveals that a disk hangs. Reports null if the leadership ends first.
 */
export function testDisks(raft: Leader, timers: Timers, done: (voters: readonly number[] | null) => void): void {
  raft.step({ kind: 'testDisks' })
  const { term, lastIndex } = raft.status
  const poll = (leftMs: number): void => {
    const { status } = raft
    if (status.role !== 'leader' || status.term !== term) return done(null)
    const synced = status.peers.filter(({ voter, match }) => voter && match >= lastIndex).map(({ peer }) => peer.id)
    if (status.leader !== null && status.durableIndex >= lastIndex) synced.push(status.leader.id)
    if (leftMs <= 0 || status.voters.every(({ id }) => synced.includes(id))) return done(synced)
    timers.after(POLL_MS * 1000, () => poll(leftMs - POLL_MS))
  }
  poll(HEALTH.diskTestMs)
}

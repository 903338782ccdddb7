import type { PartitionInput } from '@millrace/replication'
import { setBaseOffset, setLeaderEpoch } from '@millrace/records'
import { describe, expect, it, vi } from 'vitest'
import { FollowerAppends, type FollowerAppendsDeps, truncationMessage } from '../../src/replicas/follower-appends.ts'
import type { WritableReplica } from '../../src/replicas/replica-state.ts'
import type { GuardedLog } from '../../src/replicas/guarded-log.ts'
import { batchOf } from '../cluster.ts'

const SESSION = { leader: 2, session: 77, leaderEpoch: 5, metadataIndex: 0 }

/** Returns a batch of two records that starts at `offset`. */
function at(offset: number, epoch: number): Uint8Array {
  const batch = batchOf(['a', 'b'])
  setBaseOffset(batch, 0, offset)
  setLeaderEpoch(batch, 0, epoch)
  return batch
}

function message(baseOffset: number, batches: readonly Uint8Array[], highWatermark = 0) {
  return { session: 77, baseOffset, highWatermark, logStart: 0, batches, more: false }
}

/** A replica whose log has the records 0 to 9. */
function follower(settings = { hasFollowerFetching: false }) {
  const steps: PartitionInput[] = []
  const writes: (readonly Uint8Array[])[] = []
  const log = { logStart: 0, endOffset: 10, evictOldPages: vi.fn<() => void>() }
  const replica = {
    log,
    settings,
    outOfService: 0,
    machine: { mayWrite: () => true },
    step: (input: PartitionInput) => steps.push(input),
  }
  const counters = { followerAppends: 0, followerBytes: 0 }
  let pending = 0
  const deps = {
    erasures: { topics: new Map() },
    counters,
    world: { clock: { wallMs: () => 0 } },
    pending: { addWriter: () => pending++ },
  }
  const guardedLog = {
    appendsBlocked: false,
    adoptCompaction: () => {},
    tryAppend: (batches: readonly Uint8Array[]) => {
      writes.push(batches)
      log.endOffset += 2 * batches.length
      return true
    },
  }
  const appends = new FollowerAppends(
    replica as unknown as WritableReplica,
    deps as unknown as FollowerAppendsDeps,
    guardedLog as unknown as GuardedLog,
  )
  return { appends, log, steps, writes, guardedLog, pending: () => pending }
}

describe('the batches that a follower gets in one turn', () => {
  it.each([true, false])('stay in the page cache only with follower fetching: %s', (hasFollowerFetching) => {
    const { appends, log } = follower({ hasFollowerFetching })
    appends.stage(SESSION, message(10, [at(10, 4)]))
    appends.write()
    expect(log.evictOldPages).toHaveBeenCalledTimes(hasFollowerFetching ? 0 : 1)
  })

  it('are written at once, with the newest watermark', () => {
    const { appends, steps, writes, pending } = follower()
    expect(appends.stage(SESSION, message(10, [at(10, 4)], 3))).toBeNull()
    expect(appends.stage(SESSION, message(12, [at(12, 5), at(14, 5)], 9))).toBeNull()
    expect([writes.length, pending()]).toEqual([0, 1])
    appends.write()
    expect(writes.map((batches) => batches.length)).toEqual([3])
    const append = { kind: 'append', baseOffset: 10, endOffset: 16, lastEpoch: 5, highWatermark: 9 }
    expect(steps).toMatchObject([{ kind: 'fromLeader', from: 2, message: append }])
    appends.write()
    expect(writes.length).toBe(1)
  })

  it('are written separately if they belong to another session, or leave a gap', () => {
    const { appends, writes } = follower()
    appends.stage(SESSION, message(10, [at(10, 4)]))
    appends.stage({ ...SESSION }, message(12, [at(12, 4)]))
    expect(writes.length).toBe(1)
    appends.stage(SESSION, message(15, [at(15, 4)]))
    expect(writes.length).toBe(2)
  })

  it('are written also if a later message is invalid', () => {
    const { appends, writes } = follower()
    appends.stage(SESSION, message(10, [at(10, 4)]))
    expect(appends.stage(SESSION, message(12, [at(12, 9)]))).toMatch('epoch 9')
    appends.write()
    expect(writes.map((batches) => batches.length)).toEqual([1])
  })

  it('wait while nothing may be appended', () => {
    const { appends, writes, guardedLog, pending } = follower()
    appends.stage(SESSION, message(10, [at(10, 4)]))
    guardedLog.appendsBlocked = true
    appends.write()
    expect(writes.length).toBe(0)
    guardedLog.appendsBlocked = false
    appends.resume()
    expect(pending()).toBe(2)
    appends.write()
    expect(writes.length).toBe(1)
  })
})

describe('the message about a truncated log', () => {
  it.each([
    [
      { from: 2181, to: 6259, restarted: true, wasEmpty: false },
      'log reset to 6259: the leader no longer has the records after 2181',
    ],
    [{ from: 0, to: 6259, restarted: true, wasEmpty: true }, "log starts at 6259, the leader's log start offset"],
    [{ from: 90, to: 0, restarted: true, wasEmpty: false }, 'log reset to 0: the leader has different records'],
    [
      { from: 90, to: 70, restarted: false, wasEmpty: false },
      'log truncated to 70: the leader does not have the records up to 89',
    ],
    [{ from: 90, to: 90, restarted: false, wasEmpty: false }, null],
  ])('for %o gives the reason', (truncation, event) => {
    expect(truncationMessage(truncation)).toBe(event)
  })
})

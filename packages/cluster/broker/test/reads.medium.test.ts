import { ErrorCode } from '@millrace/base'
import type { TimestampHit } from '@millrace/storage'
import { describe, expect, it } from 'vitest'
import type { Replica } from '../src/index.ts'
import type { EpochEndResult, InSyncFollower } from '../src/types.ts'
import { ATTENTIVE, batchOf, bigBatch, Cluster, eventually, sleep } from './cluster.ts'

const { NONE, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE } = ErrorCode
const ANY_EPOCH = { currentLeaderEpoch: -1, isolation: 0 } as const
const LIMITS = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 0 } as const

function hit(
  ask: (done: (error: ErrorCode, hit: TimestampHit | null) => void) => void,
): Promise<[ErrorCode, TimestampHit | null]> {
  return new Promise((resolve) => ask((error, found) => resolve([error, found])))
}

it('a follower reports the start and end of its own log', async () => {
  await using cluster = await Cluster.started('boundaries', 2)
  await cluster.topic('t', [1, 2])
  await cluster.broker(1).produce('t', ['a', 'b'])
  const follower = cluster.broker(2).replica('t')
  await eventually(() => expect(follower.logBoundary('end', 0)).toEqual({ error: NONE, offset: 2, leaderEpoch: 0 }))
  expect(follower.logBoundary('start', -1)).toEqual({ error: NONE, offset: 0, leaderEpoch: 0 })
  expect(follower.logBoundary('end', 1).error).toBe(UNKNOWN_LEADER_EPOCH)
})

describe('a consumer that asks the leader', () => {
  it('gets an error if it expects another leader epoch', async () => {
    await using cluster = await Cluster.started('fences', 2)
    await cluster.topic('t', [1, 2])
    await cluster.broker(1).produce('t', ['a'])
    cluster.controller.force('t', { leader: 1 })
    const replica = cluster.broker(1).replica('t')
    await eventually(() => expect(replica.latestOffset(1, 0)).toEqual({ error: NONE, offset: 1, leaderEpoch: 1 }))
    expect(replica.latestOffset(0, 0).error).toBe(FENCED_LEADER_EPOCH)
    expect(replica.latestOffset(2, 0).error).toBe(UNKNOWN_LEADER_EPOCH)
    expect(replica.earliestOffset(1)).toEqual({ error: NONE, offset: 0, leaderEpoch: 0 })
    expect(replica.earliestOffset(0).error).toBe(FENCED_LEADER_EPOCH)
    expect(replica.fetchState(0, { ...LIMITS, currentLeaderEpoch: 2 }).error).toBe(UNKNOWN_LEADER_EPOCH)
    expect(epochEnd(replica, 0, 0)).toEqual({ error: FENCED_LEADER_EPOCH, epoch: -1, endOffset: -1 })
    const follower = cluster.broker(2).replica('t')
    expect(follower.latestOffset(-1, 0).error).toBe(NOT_LEADER_OR_FOLLOWER)
    expect(follower.fetchState(0, LIMITS).error).toBe(NOT_LEADER_OR_FOLLOWER)
    expect(await hit((done) => follower.offsetForTimestamp(0, ANY_EPOCH, done))).toEqual([NOT_LEADER_OR_FOLLOWER, null])
  })

  it('can read below the watermark, or learns that the offset is out of range', async () => {
    await using cluster = await Cluster.started('ranges', 2)
    await cluster.topic('t', [1, 2])
    const replica = cluster.broker(1).replica('t')
    expect(replica.fetchState(0, LIMITS)).toEqual({
      error: NONE,
      highWatermark: 0,
      lastStableOffset: 0,
      logStart: 0,
      readableEnd: 0,
      availableBytes: 0,
      diverging: null,
      preferredReplica: -1,
    })
    await cluster.broker(1).produce('t', ['a', 'b'])
    for (const { faults } of cluster.brokers) faults.held = []
    await cluster.broker(1).produce('t', ['c'], 1)
    expect(replica.fetchState(1, LIMITS)).toMatchObject({ error: NONE, highWatermark: 2, lastStableOffset: 2 })
    expect(replica.fetchState(1, LIMITS).availableBytes).toBeGreaterThan(0)
    for (const offset of [2, 3])
      expect(replica.fetchState(offset, LIMITS)).toMatchObject({ error: NONE, availableBytes: 0 })
    expect(replica.fetchState(-1, LIMITS).error).toBe(OFFSET_OUT_OF_RANGE)
    await eventually(() => expect(replica.fetchState(4, LIMITS).error).toBe(OFFSET_OUT_OF_RANGE))
  })

  it('sees another revision after a write and after a change of the epoch, and none once the broker has stopped', async () => {
    await using cluster = await Cluster.started('revisions', 1)
    await cluster.topic('t', [1])
    await cluster.topic('u', [1])
    const broker = cluster.broker(1)
    const replica = broker.replica('t')
    const revisions = [broker.replica('u').revision, replica.revision]
    await broker.produce('t', ['a'])
    revisions.push(replica.revision)
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(replica.latestOffset(1, 0).error).toBe(NONE))
    revisions.push(replica.revision)
    await broker.stop()
    expect([new Set(revisions).size, replica.revision]).toEqual([4, null])
  })

  it('with an offset above the end waits until the controller has confirmed the leader', async () => {
    await using cluster = await Cluster.started('beyond', 1, ATTENTIVE)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    await broker.produce('t', ['a'])
    const replica = broker.replica('t')
    const said = (offset: number, more: object = {}): ErrorCode =>
      replica.fetchState(offset, { ...LIMITS, ...more }).error
    let notifications = 0
    replica.watch(() => notifications++)
    await eventually(() => expect(said(2)).toBe(OFFSET_OUT_OF_RANGE))
    // The controller answers again.
    broker.clock.jump(600)
    expect(replica.fetchState(2, LIMITS)).toMatchObject({ error: NONE, highWatermark: 1, availableBytes: 0 })
    const before = notifications
    // Retry the check. The controller's confirmation of the leadership is valid for only half a second, so on a busy
    // machine it can expire before we look.
    await eventually(() => expect([notifications > before, said(2)]).toEqual([true, OFFSET_OUT_OF_RANGE]))
    cluster.network.cut('b1', 'c0', 'silent')
    broker.clock.jump(600)
    expect(said(2)).toBe(NONE)
    const silent = notifications
    // Retry the check, because a response that was in flight before the link was cut also triggers a notification.
    await eventually(() => expect([notifications > silent, said(2)]).toEqual([true, NOT_LEADER_OR_FOLLOWER]))
    expect(said(1, { lastFetchedEpoch: 1 })).toBe(NOT_LEADER_OR_FOLLOWER)
    expect([said(-1), said(0), said(1)]).toEqual([OFFSET_OUT_OF_RANGE, NONE, NONE])
    cluster.network.heal('b1', 'c0')
    await eventually(() => expect(said(2)).toBe(OFFSET_OUT_OF_RANGE))
  })

  it('sees another revision when the controller has confirmed the leader, although the replica is the same', async () => {
    await using cluster = await Cluster.started('confirmed', 1)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    const replica = broker.replica('t')
    await broker.produce('t', ['a'])
    // Fetch at the log end, but with a last fetched epoch that this leader does not know.
    const waits = (): boolean => replica.fetchState(1, { ...LIMITS, lastFetchedEpoch: 1 }).error === NONE
    broker.clock.jump(600)
    expect(waits()).toBe(true)
    const asked = replica.revision
    const reported = await new Promise((resolve) => replica.watch(() => waits() || resolve(replica.revision)))
    expect(reported).not.toBe(asked)
  })

  it('learns where each leader epoch ends', async () => {
    await using cluster = await Cluster.started('epochs', 1)
    await cluster.topic('t', [1])
    const { broker } = { broker: cluster.broker(1) }
    await broker.produce('t', ['a', 'b'])
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(epochEnd(broker.replica('t'), 1, -1)?.error).toBe(NONE))
    await eventually(() => expect(broker.replica('t').latestOffset(1, 0).error).toBe(NONE))
    await broker.produce('t', ['c'])
    const replica = broker.replica('t')
    expect(epochEnd(replica, 0, -1)).toEqual({ error: NONE, epoch: 0, endOffset: 2 })
    expect(epochEnd(replica, 1, -1)).toEqual({ error: NONE, epoch: 1, endOffset: 3 })
    expect(epochEnd(replica, 9, -1)).toEqual({ error: NONE, epoch: -1, endOffset: -1 })
  })

  it('finds timestamps below the watermark only', async () => {
    await using cluster = await Cluster.started('timestamps', 1)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    await broker.append('t', batchOf(['a'], 1_000))
    await broker.append('t', batchOf(['b'], 3_000))
    broker.faults.held = []
    const replica = broker.replica('t')
    replica.produced.append(batchOf(['c'], 5_000), 0, () => {})
    await eventually(() => expect(replica.copied.endOffset).toBe(3))
    expect(await hit((done) => replica.offsetForTimestamp(2_000, ANY_EPOCH, done))).toMatchObject([
      NONE,
      { offset: 1, timestamp: 3_000 },
    ])
    expect(await hit((done) => replica.offsetForTimestamp(4_000, ANY_EPOCH, done))).toEqual([NONE, null])
    expect(await hit((done) => replica.maxTimestamp(ANY_EPOCH, done))).toEqual([NONE, null])
  })

  it('is notified once for each turn with changes while it watches the replica', async () => {
    await using cluster = await Cluster.started('watch', 1)
    await cluster.topic('t', [1])
    const replica: Replica = cluster.broker(1).replica('t')
    // Produce once, so that all notifications about the new leadership are delivered before we start counting.
    await cluster.broker(1).produce('t', ['first'])
    let moves = 0
    const undo = replica.watch(() => moves++)
    await Promise.all([cluster.broker(1).produce('t', ['a']), cluster.broker(1).produce('t', ['b'])])
    await eventually(() => expect(moves).toBe(1))
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(moves).toBeGreaterThan(1))
    undo()
    const before = moves
    await cluster.broker(1).produce('t', ['c'])
    await sleep(20)
    expect(moves).toBe(before)
    let over = 0
    replica.watch(() => over++)
    cluster.controller.deleteTopic('t')
    await eventually(() => expect(over).toBe(1))
    expect(replica.fetchState(0, LIMITS).error).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })
})

describe('a consumer that reads from a follower', () => {
  it('gets records below the watermark of the follower, and an error for another leader epoch', async () => {
    await using cluster = await Cluster.started('nearby', 2)
    await cluster.topic('t', [1, 2])
    const anywhere = { ...LIMITS, leaderOnly: false }
    const follower = cluster.broker(2).replica('t')
    await cluster.broker(1).produce('t', ['a', 'b'])
    await eventually(() => expect(follower.fetchState(0, anywhere)).toMatchObject({ error: NONE, highWatermark: 2 }))
    expect(follower.fetchState(0, anywhere).availableBytes).toBeGreaterThan(0)
    expect(follower.fetchState(2, anywhere)).toMatchObject({ error: NONE, availableBytes: 0 })
    await eventually(() => expect(follower.fetchState(9, anywhere).error).toBe(OFFSET_OUT_OF_RANGE))
    expect(follower.fetchState(0, { ...anywhere, currentLeaderEpoch: 1 }).error).toBe(UNKNOWN_LEADER_EPOCH)
    expect(follower.fetchState(0, LIMITS).error).toBe(NOT_LEADER_OR_FOLLOWER)
    // A stale leader epoch gets FENCED_LEADER_EPOCH, even though this replica is not the leader either.
    cluster.controller.force('t', { leader: 1 })
    await eventually(() =>
      expect(follower.fetchState(0, { ...LIMITS, currentLeaderEpoch: 0 }).error).toBe(FENCED_LEADER_EPOCH),
    )
  })

  it('is sent to the leader by a replica that is not in sync, also for offsets that the replica lacks', async () => {
    await using cluster = await Cluster.started('nearby-behind', 2)
    await cluster.topic('t', [1, 2])
    const follower = cluster.broker(2).replica('t')
    const errorsAt = (...offsets: number[]) =>
      offsets.map((offset) => follower.fetchState(offset, { ...LIMITS, leaderOnly: false }).error)
    await cluster.broker(1).produce('t', ['a'])
    // A fetch below the follower's log start is redirected, because only the leader knows the real log start.
    expect(errorsAt(-1)).toEqual([NOT_LEADER_OR_FOLLOWER])
    cluster.network.cut('b1', 'b2', 'broken')
    cluster.controller.force('t', { isr: [1] })
    await cluster.broker(1).produce('t', ['b', 'c'])
    await eventually(() => expect(errorsAt(0, 1, 3)).toEqual(Array(3).fill(NOT_LEADER_OR_FOLLOWER)))
    cluster.network.heal('b1', 'b2')
    await eventually(() => expect(errorsAt(0, 1, 3)).toEqual([NONE, NONE, NONE]))
  })

  it('gets nothing while the partition has no leader, because the replica may be a new one', async () => {
    await using cluster = await Cluster.started('nearby-orphan', 2)
    await cluster.topic('t', [1, 2])
    const anywhere = { ...LIMITS, leaderOnly: false }
    const follower = cluster.broker(2).replica('t')
    await cluster.broker(1).produce('t', ['a'])
    await eventually(() => expect(follower.fetchState(0, anywhere)).toMatchObject({ error: NONE, highWatermark: 1 }))
    cluster.controller.force('t', { leader: -1 })
    await eventually(() => expect(follower.fetchState(0, anywhere).error).toBe(NOT_LEADER_OR_FOLLOWER))
  })

  it('is notified when the watermark or the leader epoch of the follower changes', async () => {
    await using cluster = await Cluster.started('nearby-watch', 2)
    await cluster.topic('t', [1, 2])
    const follower = cluster.broker(2).replica('t')
    let moves = 0
    follower.watch(() => moves++)
    await cluster.broker(1).produce('t', ['a'])
    await eventually(() => expect(moves).toBeGreaterThan(0))
    await sleep(50)
    const before = moves
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(moves).toBeGreaterThan(before))
  })

  it('is sent there by the leader if the follower is in the ISR and has the offset', async () => {
    await using cluster = await Cluster.started('offered', 3)
    await cluster.topic('t', [1, 2, 3])
    const leader = cluster.broker(1).replica('t')
    await cluster.broker(1).produce('t', ['a', 'b'])
    let offered: readonly number[] = []
    const selector = {
      avoids: () => false,
      choose(followers: readonly InSyncFollower[]): number {
        offered = followers.map(({ brokerId }) => brokerId).sort((a, b) => a - b)
        return followers[0]?.brokerId ?? -1
      },
    }
    const state = leader.fetchState(2, { ...LIMITS, leaderOnly: false, selector })
    expect(offered).toEqual([2, 3])
    expect(state).toMatchObject({ error: NONE, highWatermark: 2, availableBytes: 0 })
    expect(state.preferredReplica).toBeGreaterThan(1)
    expect(leader.fetchState(3, { ...LIMITS, selector }).error).toBe(OFFSET_OUT_OF_RANGE)
    expect(offered).toEqual([])
    cluster.broker(3).kill()
    cluster.controller.force('t', { isr: [1, 2] })
    await eventually(() => {
      leader.fetchState(0, { ...LIMITS, selector })
      expect(offered).toEqual([2])
    })
    // A follower serves the fetch itself, unless the selector avoids it.
    const follower = cluster.broker(2).replica('t')
    for (const [isAvoided, preferredReplica] of [
      [false, -1],
      [true, 1],
    ] as const) {
      const limits = { ...LIMITS, leaderOnly: false, selector: { ...selector, avoids: () => isAvoided } }
      expect(follower.fetchState(0, limits)).toMatchObject({ error: NONE, preferredReplica })
    }
  })
})

describe('the leader epoch of a consumer’s last record', () => {
  it('is compared with the log, and the consumer learns where they diverge', async () => {
    await using cluster = await Cluster.started('diverging', 1)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    await broker.produce('t', ['a', 'b'])
    for (const epoch of [1, 2]) {
      cluster.controller.force('t', { leader: 1 })
      await eventually(() => expect(broker.replica('t').latestOffset(epoch, 0).error).toBe(NONE))
      if (epoch === 2) await broker.produce('t', ['c'])
    }
    const at = (offset: number, lastFetchedEpoch: number) =>
      broker.replica('t').fetchState(offset, { ...LIMITS, lastFetchedEpoch })
    expect(at(2, 0)).toMatchObject({ error: NONE, diverging: null })
    expect(at(2, 0).availableBytes).toBeGreaterThan(0)
    expect(at(3, 2)).toMatchObject({ error: NONE, diverging: null, availableBytes: 0 })
    expect(at(3, 0)).toMatchObject({
      error: NONE,
      diverging: { epoch: 0, endOffset: 2 },
      highWatermark: 3,
      availableBytes: 0,
    })
    // No records were written in epoch 1.
    expect(at(2, 1)).toMatchObject({ error: NONE, diverging: { epoch: 0, endOffset: 2 } })
    expect(at(2, 3).error).toBe(OFFSET_OUT_OF_RANGE)
    expect(at(-1, 0).error).toBe(OFFSET_OUT_OF_RANGE)
  })

  it('ends at the log start if its records were deleted, so that a consumer there does not truncate', async () => {
    await using cluster = await Cluster.started('gone', 1)
    await cluster.topic('t', [1])
    const broker = cluster.broker(1)
    await broker.produce('t', ['a', 'b'])
    cluster.controller.force('t', { leader: 1 })
    await eventually(() => expect(broker.replica('t').latestOffset(1, 0).error).toBe(NONE))
    await broker.produce('t', ['c'])
    const replica = broker.replica('t')
    await new Promise<void>((resolve) => replica.deleteRecords(2, () => resolve()))
    expect(epochEnd(replica, 0, -1)).toEqual({ error: NONE, epoch: 0, endOffset: 2 })
    expect(epochEnd(replica, 1, -1)).toEqual({ error: NONE, epoch: 1, endOffset: 3 })
    expect(epochEnd(replica, -1, -1)).toEqual({ error: NONE, epoch: -1, endOffset: -1 })
  })
})

describe('retention', () => {
  it('deletes old segments on every replica, and moves the log start', async () => {
    await using cluster = await Cluster.started('retention', 2, {
      properties: new Map([['log.retention.check.interval.ms', '40']]),
    })
    await cluster.topic('t', [1, 2], { 'segment.bytes': '1048576', 'retention.bytes': '1500000' })
    for (let at = 0; at < 8; at++) expect((await cluster.broker(1).append('t', bigBatch(700_000))).error).toBe(NONE)
    await eventually(() => expect(cluster.broker(1).replica('t').earliestOffset(-1).offset).toBeGreaterThan(3))
    await eventually(() => expect(cluster.broker(2).replica('t').sizeBytes).toBeLessThan(3_000_000))
    expect(cluster.broker(1).replica('t').sizeBytes).toBeLessThan(3_000_000)
    expect(cluster.broker(1).replica('t').fetchState(0, LIMITS).error).toBe(OFFSET_OUT_OF_RANGE)
    expect((await cluster.broker(1).append('t', bigBatch(1_000))).error).toBe(NONE)
  })
})

function epochEnd(replica: Replica, epoch: number, currentLeaderEpoch: number): EpochEndResult | null {
  let result: EpochEndResult | null = null
  replica.epochEnd(epoch, currentLeaderEpoch, (found) => (result = found))
  return result
}

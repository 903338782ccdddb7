import { ErrorCode } from '@millrace/base'
import { HeartbeatApi, JoinGroupApi, LeaveGroupApi, OffsetCommitApi, SyncGroupApi } from '@millrace/protocol'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { WorkPart } from '../../src/group/work-group-options.ts'
import type { WorkGroup } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { within } from '../promises.ts'

/**
 * The session timeout. The tests freeze the wall clock, so the session never expires by itself. The value must still
 * not be too small, because heartbeat requests time out after this much real time.
 */
const SESSION_MS = 1_000
const ALWAYS = Number.POSITIVE_INFINITY

let cluster: FakeCluster
/** If set, JoinGroup blocks as if it were waiting for other members. */
let isWaiting: boolean
/** If set, heartbeats get no response. */
let isSilent: boolean
let parts: string[]
let group: WorkGroup

/** Coordinates a group with one member. */
function coordinate(): void {
  cluster.coordinateGroups()
  cluster.script(
    JoinGroupApi,
    ({ request: { protocols, protocolType } }) => {
      if (isWaiting) return 'silence'
      const [{ name: protocolName, metadata } = { name: '', metadata: new Uint8Array() }] = protocols
      const members = [{ memberId: 'only', groupInstanceId: null, metadata }]
      const leader = { leader: 'only', memberId: 'only', skipAssignment: false, members }
      return { throttleTimeMs: 0, errorCode: 0, generationId: 1, protocolType, protocolName, ...leader }
    },
    ALWAYS,
  )
  cluster.script(
    SyncGroupApi,
    ({ request: { assignments, protocolType, protocolName } }) => ({
      throttleTimeMs: 0,
      errorCode: 0,
      protocolType,
      protocolName,
      assignment: assignments[0]?.assignment ?? new Uint8Array(),
    }),
    ALWAYS,
  )
  cluster.script(HeartbeatApi, () => (isSilent ? 'silence' : { throttleTimeMs: 0, errorCode: 0 }), ALWAYS)
  cluster.script(LeaveGroupApi, () => ({ throttleTimeMs: 0, errorCode: 0, members: [] }), ALWAYS)
}

/** Advances only the wall clock. */
function pass(ms: number): void {
  vi.setSystemTime(Date.now() + ms)
}

/** Advances the clock by two session timeouts, with successful heartbeats in between. */
async function passWithHeartbeats(): Promise<void> {
  for (let time = 0; time < 8; time++) {
    const before = cluster.count(HeartbeatApi)
    pass(SESSION_MS / 4)
    // Wait for three heartbeats: the first may predate the clock change, and the third shows that the second was
    // answered.
    await expect.poll(() => cluster.count(HeartbeatApi), { interval: 5 }).toBeGreaterThan(before + 2)
  }
}

async function join(timeouts: object = {}): Promise<void> {
  const nameOf = ({ work, part }: WorkPart): string => `${work}-${part}`
  group = cluster.client().workGroup({
    group: 'jobs',
    sessionTimeoutMs: SESSION_MS,
    ...timeouts,
    countOf: () => 2,
    start: (given) => void parts.push(...given.map(nameOf)),
    stop: async () => void (parts = []),
    drop: () => void (parts = []),
  })
  group.share(['a'])
  await expect.poll(() => parts).toEqual(['a-0', 'a-1'])
}

beforeEach(async () => {
  cluster = await FakeCluster.start()
  isWaiting = false
  isSilent = false
  parts = []
  coordinate()
  vi.useFakeTimers({ toFake: ['Date'] })
  await join()
})

afterEach(async () => {
  isWaiting = false
  isSilent = false
  vi.useRealTimers()
  await group.close()
  await cluster[Symbol.asyncDispose]()
})

describe('a member of a work group', () => {
  it('keeps its parts while a commit waits for the replicas', async () => {
    const replicated = Promise.withResolvers<void>()
    cluster.script(OffsetCommitApi, async ({ request }) => {
      await replicated.promise
      const committed = { partitionIndex: 0, errorCode: ErrorCode.NONE }
      return { throttleTimeMs: 0, topics: request.topics.map((topic) => ({ ...topic, partitions: [committed] })) }
    })
    const committing = group.commitOffsets([{ topic: 'a', partition: 0, offset: 1 }])
    await expect.poll(() => cluster.count(OffsetCommitApi)).toBe(1)
    await passWithHeartbeats()
    expect(parts).toEqual(['a-0', 'a-1'])
    replicated.resolve()
    await committing
  })

  it('drops its parts when the coordinator falls silent while the member waits for the others', async () => {
    isWaiting = true
    group.share(['a', 'b'])
    await expect.poll(() => cluster.count(JoinGroupApi)).toBe(2)
    await passWithHeartbeats()
    expect(parts).toEqual(['a-0', 'a-1'])
    isSilent = true
    pass(SESSION_MS)
    await expect.poll(() => parts).toEqual([])
  })

  it('loses its parts after a process pause between the rebalance timeout and the session timeout', async () => {
    await group.close()
    await join({ sessionTimeoutMs: 10 * SESSION_MS, rebalanceTimeoutMs: SESSION_MS })
    const isHeld = group.lease()
    pass(2 * SESSION_MS)
    expect(isHeld()).toBe(false)
  })

  it('knows right after a process pause that its parts were lost, even if it has regained them', async () => {
    const before = group.lease()
    await passWithHeartbeats()
    expect(before()).toBe(true)
    pass(SESSION_MS)
    expect(before()).toBe(false)
    expect(parts).toEqual([])
    await expect.poll(() => parts).toEqual(['a-0', 'a-1'])
    expect([before(), group.lease()()]).toEqual([false, true])
  })

  it('has no lease when it has left', async () => {
    const isHeld = group.lease()
    await group.close()
    expect(isHeld()).toBe(false)
  })

  it('does not repeat a commit for parts that it has lost meanwhile', async () => {
    cluster.script(OffsetCommitApi, () => {
      isSilent = true
      pass(SESSION_MS)
      return 'close'
    })
    await expect(group.commitOffsets([{ topic: 'a', partition: 0, offset: 1 }])).rejects.toMatchObject({
      code: ErrorCode.UNKNOWN_MEMBER_ID,
    })
    expect(cluster.count(OffsetCommitApi)).toBe(1)
  })

  it('closes soon while the coordinator loads', async () => {
    cluster.forgetScripts()
    const loading = { throttleTimeMs: 0, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, members: [] }
    cluster.script(LeaveGroupApi, () => loading, ALWAYS)
    // Keep answering heartbeats, because LeaveGroup may be queued behind one.
    coordinate()
    const closed = group.close()
    await expect.poll(() => cluster.count(LeaveGroupApi)).toBeGreaterThan(0)
    cluster.time.hurry()
    await within(1_000, closed)
    expect(parts).toEqual([])
  })

  it('waits at close for a part that is already stopping, and does not stop it again', async () => {
    await group.close()
    const ended = Promise.withResolvers<void>()
    const stopped: number[] = []
    let count = 2
    const stop = async (given: readonly WorkPart[]): Promise<void> => {
      if (stopped.push(...given.map(({ part }) => part)) === 1) await ended.promise
    }
    group = cluster.client().workGroup({ group: 'jobs', countOf: () => count, start: vi.fn(), stop, drop: vi.fn() })
    group.share(['a'])
    await expect.poll(() => group.parts).toHaveLength(2)
    count = 1
    group.share(['a'])
    await expect.poll(() => stopped).toEqual([1])
    const isHeld = group.lease()
    const closed = group.close()
    await new Promise((resolve) => setImmediate(resolve))
    const wasHeld = isHeld()
    ended.resolve()
    await closed
    expect([stopped, wasHeld]).toEqual([[1, 0], true])
  })

  it('closes in time with its client although a part does not stop', async () => {
    const client = cluster.client()
    let started = 0
    let dropped = 0
    const stuck = client.workGroup({
      group: 'jobs',
      countOf: () => 1,
      start: () => void started++,
      stop: () => new Promise(() => undefined),
      drop: () => void dropped++,
    })
    stuck.share(['a'])
    await expect.poll(() => started).toBe(1)
    await within(5_000, client.close({ timeoutMs: 10 }))
    expect(dropped).toBe(1)
  })
})

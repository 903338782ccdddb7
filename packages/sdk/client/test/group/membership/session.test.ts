import { ErrorCode } from '@millrace/base'
import { type Api, ConsumerGroupHeartbeatApi, FetchApi, HeartbeatApi } from '@millrace/protocol'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Session } from '../../../src/group/membership/session.ts'
import { text } from '../../../src/index.ts'
import { PROCESS } from '../../../src/process-world.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ClassicGroup } from '../classic-group.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'
const LENGTH_MS = 60
/** The tests control this member's wall clock, so its short session cannot expire by accident. */
const MEMBER = { group: 'billing', topics: [TOPIC], value: text, maxWaitMs: 5, sessionTimeoutMs: LENGTH_MS }

/** A session with a clock that the test moves. */
class Scene {
  wallMs = 1_000_000
  unconfirmedCloses = 0
  readonly closing = new AbortController()
  readonly session: Session
  /** Runs the periodic timer of the session. */
  tick: () => void = () => undefined

  constructor() {
    const every: typeof PROCESS.every = (ms, run) => {
      this.tick = run
      return PROCESS.every(ms, () => undefined)
    }
    this.session = new Session(
      this.closing.signal,
      { wallMs: () => this.wallMs, every },
      () => this.unconfirmedCloses++,
    )
    onTestFinished(() => this.closing.abort())
  }

  get confirmation(): Promise<void> | null {
    return this.session.awaitConfirmation(this.wallMs)
  }

  /** Simulates an immediate response from the coordinator. */
  confirm(): this {
    this.session.confirmed(this.session.now(), LENGTH_MS)
    return this
  }
}

describe('a session', () => {
  it('needs no confirmation before the first response', () => {
    const at = new Scene()
    at.wallMs += 100 * LENGTH_MS
    expect(at.confirmation).toBeNull()
  })

  it('counts from the time at which the answered request was sent', () => {
    const at = new Scene()
    const sentMs = at.session.now()
    at.wallMs += LENGTH_MS
    at.session.confirmed(sentMs, LENGTH_MS)
    expect(at.confirmation).toBeNull()
    at.wallMs++
    expect(at.confirmation).not.toBeNull()
  })

  it('is confirmed by the response to a recent request, but not to an old one', async () => {
    const at = new Scene().confirm()
    at.wallMs++
    const earlierMs = at.session.now()
    at.wallMs += 2 * LENGTH_MS
    const { confirmation } = at
    at.session.confirmed(earlierMs, LENGTH_MS)
    expect(at.confirmation).toBe(confirmation)
    at.confirm()
    await expect(confirmation).resolves.toBeUndefined()
    expect(at.confirmation).toBeNull()
  })

  it('does not last longer because the clock is set back, also while a request is under way', () => {
    const at = new Scene().confirm()
    const sentMs = at.session.now()
    at.wallMs -= 100_000
    at.tick()
    expect(at.confirmation).toBeNull()
    at.wallMs += LENGTH_MS + 1
    expect(at.confirmation).not.toBeNull()
    at.session.confirmed(sentMs, LENGTH_MS)
    at.wallMs += LENGTH_MS + 1
    expect(at.confirmation).not.toBeNull()
  })

  it('ends the wait when its consumer closes, and reports the unconfirmed session', async () => {
    const certain = new Scene().confirm()
    const over = new Scene().confirm()
    over.wallMs += 2 * LENGTH_MS
    const { confirmation } = over
    for (const { closing } of [certain, over]) closing.abort()
    await expect(confirmation).resolves.toBeUndefined()
    expect(over.confirmation).toBeNull()
    expect([certain.unconfirmedCloses, over.unconfirmedCloses]).toEqual([0, 1])
  })
})

describe('a member', () => {
  it.each([
    ['classic', HeartbeatApi as Api, ClassicGroup],
    ['consumer', ConsumerGroupHeartbeatApi as Api, ScriptedGroup],
  ] as const)(
    'that reaches only the leader hands out nothing after its session, until the coordinator answers (%s)',
    async (protocol, heartbeat, Group) => {
      await using cluster = await FakeCluster.with(TOPIC)
      let isCut = false
      cluster.script(heartbeat, () => (isCut ? 'close' : 'pass'), Number.POSITIVE_INFINITY)
      Group.on(cluster)
      let wallMs = 0
      const consumer = cluster.client({}, { wallMs: () => wallMs }).consumer({ ...MEMBER, protocol })
      const seen: (string | null)[] = []
      const running = consumer.run(({ value }) => void seen.push(value))
      cluster.write(TOPIC, 0, 'before')
      await expect.poll(() => seen).toEqual(['before'])
      isCut = true
      wallMs += LENGTH_MS + 1
      cluster.write(TOPIC, 0, 'after')
      const fetches = cluster.count(FetchApi)
      await expect.poll(() => cluster.count(FetchApi)).toBeGreaterThan(fetches + 2)
      expect(seen).toEqual(['before'])
      expect(consumer.membershipConfirmed()).not.toBeNull()
      isCut = false
      await expect.poll(() => seen).toEqual(['before', 'after'])
      await consumer.close()
      await running
    },
  )

  it('of a classic group reads on during a rebalance that takes longer than its session', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    let isRebalancing = false
    const rebalancing = { throttleTimeMs: 0, errorCode: ErrorCode.REBALANCE_IN_PROGRESS }
    cluster.script(HeartbeatApi, () => (isRebalancing ? rebalancing : 'pass'), Number.POSITIVE_INFINITY)
    const group = ClassicGroup.on(cluster)
    let wallMs = 0
    const consumer = cluster.client({}, { wallMs: () => wallMs }).consumer({ ...MEMBER, protocol: 'classic' })
    const seen: (string | null)[] = []
    const running = consumer.run(({ value }) => void seen.push(value))
    cluster.write(TOPIC, 0, 'before')
    await expect.poll(() => seen).toEqual(['before'])
    const othersJoined = Promise.withResolvers<void>()
    const { generation } = group
    group.joined = othersJoined.promise
    isRebalancing = true
    await expect.poll(() => group.generation).toBe(generation + 1)
    wallMs += 10 * LENGTH_MS
    cluster.write(TOPIC, 0, 'during')
    await expect.poll(() => seen).toEqual(['before', 'during'])
    isRebalancing = false
    othersJoined.resolve()
    await expect.poll(() => cluster.seen.filter(({ api }) => api === 'SyncGroup')).toHaveLength(generation + 1)
    await consumer.close()
    await running
  })
})

import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { describe, expect, inject, test } from 'vitest'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { createImage, effectiveLogStart, NO_TIER_HEAD, type TierCommit, type TierHead } from '../../src/index.ts'
import { Harness } from '../harness.ts'
import { UNCHANGED } from '../unchanged.ts'

const ENABLE = 'remote.storage.enable'
const ON = { [ENABLE]: 'true' }
const OFF = { [ENABLE]: 'false', 'remote.log.delete.on.disable': 'true' }
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 5 * inject('depth') }, (_, at) => FIRST + at)

function locate(cluster: Harness, brokerId: number, location: string): void {
  cluster.ask({ kind: 'locateTier', brokerId, location })
}

function tiered(): Harness {
  const cluster = new Harness().start(1, 2)
  for (const id of [1, 2]) locate(cluster, id, 's3://a')
  cluster.topic('t', [[1, 2]], ON)
  return cluster
}

function headOf(cluster: Harness): TierHead | null {
  return cluster.committed.tierHead(cluster.partition('t').topicId, 0)
}

/** Builds the current leader's tier commit for the next ten records. */
function upload(cluster: Harness, manifest = 'm'): TierCommit {
  const { topicId, leaderEpoch } = cluster.partition('t')
  const { version, endOffset } = headOf(cluster) ?? NO_TIER_HEAD
  const next = {
    version: version + 1,
    manifest,
    endOffset: endOffset + 10,
    lastEpoch: leaderEpoch,
    bytes: 9,
    segments: 1,
  }
  return { topicId, partition: 0, leaderEpoch, startOffset: 0, next }
}

function send(cluster: Harness, commits: TierCommit[], brokerId = 1, more = {}): readonly ErrorCode[] {
  return cluster.ask({
    kind: 'commitTiers',
    brokerId,
    brokerEpoch: cluster.epoch(brokerId),
    commits,
    purged: [],
    ...more,
  })
}

const problem = (cluster: Harness, settings: Record<string, string | null>): string | null | undefined =>
  cluster.configure('topic', 't', settings)[0]?.message

describe('tiered storage', () => {
  test('needs the same location on all brokers, and keeps its owner when they all move', () => {
    const cluster = new Harness().start(1, 2)
    cluster.topic('t', [[1]])
    locate(cluster, 1, 's3://a')
    expect(problem(cluster, ON)).toContain('set it on broker 2')
    locate(cluster, 2, 's3://b')
    expect(problem(cluster, ON)).toContain('s3://a on broker 1; s3://b on broker 2')
    expect(cluster.image.tierOwner).toBeNull()
    locate(cluster, 2, 's3://a')
    expect(problem(cluster, ON)).toBeNull()
    const { tierOwner } = cluster.image
    locate(cluster, 1, 's3://b')
    expect(send(cluster, [upload(cluster)])).toEqual([ErrorCode.INVALID_CONFIG])
    locate(cluster, 2, 's3://b')
    expect(send(cluster, [upload(cluster)])).toEqual([ErrorCode.NONE])
    expect(cluster.committed.tierOwner).toBe(tierOwner)
  })

  test('records the first claim, and another one after a move without uploads', () => {
    const cluster = tiered()
    const propose = (claim: string, brokerId = 1): string | null => {
      send(cluster, [], brokerId, { claim })
      return cluster.committed.tierClaim
    }
    locate(cluster, 2, 's3://b')
    expect([propose('elsewhere', 2), propose('first'), propose('second')]).toEqual([null, 'first', 'first'])
    locate(cluster, 1, 's3://b')
    expect(propose('moved')).toBe('moved')
    send(cluster, [upload(cluster)])
    for (const id of [1, 2]) locate(cluster, id, 's3://c')
    expect(propose('empty')).toBe('moved')
  })

  test.each([
    [{ 'cleanup.policy': 'compact,delete' }, 'does not support compacted topics'],
    [{ 'retention.ms': '5', 'local.retention.ms': '6' }, 'local.retention.ms (6) must not be more'],
    [{ 'retention.bytes': '5', 'local.retention.bytes': '-1' }, 'must not be more than retention.bytes (5)'],
    [{ 'remote.log.copy.disable': 'true', 'local.retention.ms': '6' }, 'to be -2 or equal to retention.ms'],
    [{ 'mirror.source': `${ZERO_UUID}:orders` }, 'a mirror topic cannot use tiered storage'],
  ])('rules out %o, which other topics may have', (settings, message) => {
    const cluster = tiered()
    expect(problem(cluster, settings)).toContain(message)
    expect(() => cluster.topic('u', [[1]], { ...ON, ...settings })).toThrow(message)
    expect(cluster.topic('u', [[1]], settings).name).toBe('u')
  })

  test('rules out internal topics, and compaction by default', () => {
    const cluster = tiered()
    expect(() => cluster.topic('__consumer_offsets', [[1]], ON)).toThrow('the internal topic')
    const compact = (name: string) => cluster.configure('broker', name, { 'log.cleanup.policy': 'compact' })[0]?.message
    for (const name of ['', '1']) expect(compact(name)).toContain('the tiered topic "t"')
    problem(cluster, { 'cleanup.policy': 'delete' })
    expect(compact('')).toBeNull()
    expect(problem(cluster, { 'cleanup.policy': null })).toContain('compacted')
  })

  test.each(['false', null])('is disabled by the value %s only together with the deletion', (value) => {
    const cluster = tiered()
    send(cluster, [{ ...upload(cluster), startOffset: 3 }])
    expect(problem(cluster, { [ENABLE]: value })).toContain('remote.log.delete.on.disable=true')
    expect(problem(cluster, { ...OFF, [ENABLE]: value })).toBeNull()
    expect(headOf(cluster)).toEqual({ ...NO_TIER_HEAD, version: 2, startOffset: 3 })
    expect(cluster.changes?.partitions).toHaveLength(1)
  })

  test.each([ON, OFF])('remembers a deleted topic with %o until it is purged', (settings) => {
    const cluster = tiered()
    const { topicId } = cluster.partition('t')
    problem(cluster, settings)
    cluster.topic('plain', [[1]])
    cluster.ask({ kind: 'deleteTopics', topics: ['t', 'plain'].map((name) => ({ name, topicId: ZERO_UUID })) })
    const loaded = createImage()
    loaded.load(1, cluster.committed.snapshot())
    expect([...loaded.deletedTieredTopics]).toEqual([[topicId, 't']])
    expect(loaded.tierHead(topicId, 0)).toBeNull()
    expect(send(cluster, [], 2, { purged: [topicId] })).toEqual([ErrorCode.NONE])
    expect(cluster.committed.deletedTieredTopics.size).toBe(0)
    loaded.load(2, cluster.committed.snapshot())
    expect([...loaded.purgedTieredTopics]).toEqual([topicId])
  })
})

describe('a commit', () => {
  test('needs the leader, its broker epoch, an existing partition and an end that does not fall', () => {
    const cluster = tiered()
    const first = upload(cluster)
    expect(send(cluster, [first], 2)).toEqual([ErrorCode.NOT_LEADER_OR_FOLLOWER])
    expect(send(cluster, [first], 1, { brokerEpoch: 0 })).toEqual([ErrorCode.STALE_BROKER_EPOCH])
    expect(send(cluster, [{ ...first, partition: 1 }])).toEqual([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    const shorter = { ...first, next: { ...NO_TIER_HEAD, version: 2, manifest: 'n', endOffset: 9 } }
    expect(send(cluster, [first, shorter])).toEqual([ErrorCode.NONE, ErrorCode.INVALID_REQUEST])
  })

  test('adds no records while a better copy may replace the leader', () => {
    const cluster = tiered()
    const suspect = { ...cluster.partition('t'), ...UNCHANGED, leaderRecovery: 0, staleLeaderEpoch: 1, uncompared: [2] }
    cluster.commit([{ name: 'partitionChange', value: { ...suspect, isr: [1], leaderEpoch: 1, partitionEpoch: 1 } }])
    expect(send(cluster, [upload(cluster)])).toEqual([ErrorCode.REPLICA_NOT_AVAILABLE])
    cluster.propose('t', [1, 2])
    expect(send(cluster, [upload(cluster)])).toEqual([ErrorCode.NONE])
  })

  test.each(SEEDS)(
    'that is delayed or repeated counts only if nothing happened since it was made (seed %i)',
    (seed) => {
      const random = new SeededRandom(`${seed}`)
      const below = (count: number): number => random.uint32() % count
      const cluster = tiered()
      const made: { commit: TierCommit; changes: number; elections: number }[] = []
      const model = { manifest: null as string | null, startOffset: 0 }
      let [isOn, changes, elections] = [true, 0, 0]
      const decide = ({ commit, ...then }: (typeof made)[number]): boolean => {
        const manifest = commit.next?.manifest ?? null
        if (!isOn || then.elections !== elections || (then.changes !== changes && manifest !== model.manifest))
          return false
        if (manifest !== model.manifest) changes++
        Object.assign(model, { manifest, startOffset: Math.max(model.startOffset, commit.startOffset) })
        return true
      }
      for (let step = 0; step < 80; step++) {
        const { leader } = cluster.partition('t')
        made.push({ commit: { ...upload(cluster, `m${step}`), startOffset: below(step + 1) }, changes, elections })
        const action = below(8)
        if (action === 0) {
          cluster.start(leader).propose('t', [1, 2])
          elections++
        } else if (action === 1 || (!isOn && action < 5)) {
          problem(cluster, isOn ? OFF : ON)
          if (isOn) changes++
          isOn = !isOn
          model.manifest = null
        }
        const some = made.slice(-5).filter(() => below(3) === 0)
        const errors = send(
          cluster,
          some.map(({ commit }) => commit),
          cluster.partition('t').leader,
        )
        expect(errors.map((error) => error === ErrorCode.NONE)).toEqual(some.map(decide))
        cluster.committed.load(cluster.index, cluster.committed.snapshot())
        expect(headOf(cluster) ?? NO_TIER_HEAD).toMatchObject({ ...model, version: changes })
      }
    },
  )
})

test.each([
  [{ startOffset: 2, endOffset: 9 }, 2],
  [{ startOffset: 2, endOffset: 0 }, 5],
  [{ startOffset: 9, endOffset: 9 }, 9],
])('with the head %o and a local log from 5, the log starts at %i', (head, expected) => {
  expect(effectiveLogStart({ ...NO_TIER_HEAD, ...head }, 5)).toBe(expected)
})

test('the log start of a topic without tiered storage only rises, is in snapshots, and goes with the topic', () => {
  const cluster = new Harness().start(1, 2)
  cluster.topic('t', [[1, 2]])
  const { topicId, leaderEpoch } = cluster.partition('t')
  const start = (startOffset: number): TierCommit => ({ topicId, partition: 0, leaderEpoch, startOffset, next: null })
  const reloaded = (): number => {
    const image = createImage()
    image.load(1, cluster.committed.snapshot())
    return image.deletedEnd(topicId, 0)
  }
  expect(send(cluster, [start(7), start(5)])).toEqual([ErrorCode.NONE, ErrorCode.NONE])
  expect(send(cluster, [start(3), upload(cluster)])).toEqual([ErrorCode.NONE, ErrorCode.INVALID_CONFIG])
  expect(send(cluster, [start(9)], 2)).toEqual([ErrorCode.NOT_LEADER_OR_FOLLOWER])
  expect([reloaded(), headOf(cluster), cluster.committed.tierOwner]).toEqual([7, null, null])
  cluster.ask({ kind: 'deleteTopics', topics: [{ name: 't', topicId: ZERO_UUID }] })
  expect([reloaded(), cluster.committed.deletedEnd(topicId, 0)]).toEqual([0, 0])
})

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { beforeAll, expect, test } from 'vitest'
import { SeededRandom } from '../../runtime/src/random.ts'
import { createGroupShard, type GroupRequest, type GroupShard } from '../src/index.ts'
import { groupsConfig, Topics } from './consumer/harness.ts'
import { consumerHeartbeat, joinGroup, offsetCommit } from './requests.ts'

const COUNT = 2000
/** Compiled code comes and goes during a measurement. */
const NOISE_BYTES = 500_000
const NOW_MS = 1_800_000_000_000

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void
const topics = new Topics()
const id = topics.set('t', 12)
const reply = (): void => {}
const name = (at: number): string => `checkout-${String(at).padStart(31, '0')}`
const config = groupsConfig()
const share = { ...config.share, states: { isAvailable: () => true, change: () => {} } }
const newShard = (): GroupShard => createGroupShard({ ...config, share }, topics, new SeededRandom('1'))

function heapBytes(): number {
  collect()
  return process.memoryUsage().heapUsed
}

// V8 frees the code of earlier test files only after it has stayed unused for several collections.
beforeAll(() => {
  for (let count = 0; count < 10; count++) collect()
})

function commit(groupId: string, length: number, metadata = '') {
  const partitions = Array.from({ length }, (_, partition) => ({ partition, offset: 1, leaderEpoch: 0, metadata }))
  return offsetCommit({ groupId, topics: [{ name: 't', id, partitions }] })(reply)
}

const pending = (producerId: number): GroupRequest => ({
  ...commit(name(producerId % 100), 12),
  kind: 'txnOffsetCommit',
  producerId,
  producerEpoch: 0,
})
const join = (groupId: string) => joinGroup({ groupId, requireKnownMemberId: false })(reply)
const beat = (groupId: string, memberId: string, memberEpoch = 0) =>
  consumerHeartbeat({ groupId, memberId, memberEpoch, rebalanceTimeoutMs: 1000, topicNames: ['t'], owned: [] })(reply)

const FLOODS: Readonly<Record<string, (at: number) => GroupRequest>> = {
  'groups with one offset': (at) => commit(name(at), 1),
  'groups with 12 offsets': (at) => commit(name(at), 12),
  'classic groups': (at) => join(name(at)),
  'classic members': (at) => join(name(at % 40)),
  'pending members': (at) => joinGroup({ groupId: name(at % 40) })(reply),
  'consumer groups': (at) => beat(name(at), name(at)),
  'consumer members': (at) => beat(name(at % 40), name(at)),
  'share groups': (at) => ({ ...beat(name(at), name(at)), topicNames: ['missing'], kind: 'shareHeartbeat' }),
  'pending offsets': pending,
}

function flood(request: (at: number) => GroupRequest) {
  const shard = newShard()
  shard.loaded(NOW_MS)
  let claimed = 0
  for (let at = 0; at < COUNT; at++) {
    claimed += shard.claim(request(at))?.bytes ?? 0
    shard.handle(request(at), NOW_MS)
  }
  return { shard, claimed, heapAfter: heapBytes() }
}

test.each(Object.entries(FLOODS))('%s are claimed, and their estimate is close to the heap', (_, request) => {
  const before = heapBytes()
  const floods = [flood(request), flood(request), flood(request)] as const
  // The median counts, because any collection may also free what earlier test files have left in this process.
  const growths = floods.map(({ heapAfter }, at) => heapAfter - (floods[at - 1]?.heapAfter ?? before))
  const realBytes = growths.toSorted((a, b) => a - b)[1] as number
  const { shard, claimed } = floods[0]
  expect(shard.stateBytes).toBeGreaterThan(0.8 * (realBytes - NOISE_BYTES))
  expect(shard.stateBytes).toBeLessThan(2.5 * (realBytes + NOISE_BYTES))
  expect(claimed).toBeGreaterThan(shard.stateBytes / 2)
})

test.each<[string, (instanceId: string, memberId: string) => GroupRequest]>([
  ['classic', (groupInstanceId) => ({ ...join('g'), groupInstanceId })],
  ['consumer', (instanceId, memberId) => ({ ...beat('g', memberId), instanceId })],
])('a static member of a %s group claims nothing when it replaces itself', (_, request) => {
  const shard = newShard()
  shard.loaded(NOW_MS)
  shard.handle(request('pod-0', 'a'), NOW_MS)
  expect(shard.claim(request('pod-0', 'b'))).toBeNull()
  expect(shard.claim(request('pod-1', 'b'))).toMatchObject({ isGrowth: true })
  expect([shard.heldBytes('g'), shard.heldBytes('other')]).toEqual([shard.stateBytes, 0])
})

test('a running application claims nothing, even when it restarts, and a deleted group leaves nothing', () => {
  const shard = newShard()
  shard.loaded(NOW_MS)
  const group = name(0)
  for (const request of [commit(group, 12, 'long'), commit(group, 12), beat(group, 'a'), beat(group, 'a', -1)])
    shard.handle(request, NOW_MS)
  for (const request of [commit(group, 12, 'long'), beat(group, 'b'), pending(0)])
    expect(shard.claim(request)).toBeNull()
  expect(shard.claim(commit(group, 12, 'longer'))).toMatchObject({ isGrowth: true })
  shard.handle(pending(0), NOW_MS)
  shard.handle({ kind: 'deleteGroup', groupId: group, reply }, NOW_MS)
  expect(shard.stateBytes).toBe(0)
})

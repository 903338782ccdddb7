import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { compacted, replayed } from '../shard-harness.ts'
import { ShareWorld } from './world.ts'

const TOPICS = ['a', 'b']
const MEMBERS = ['m1', 'm2', 'm3', 'm4']

function step(world: ShareWorld, random: SeededRandom): void {
  const { harness } = world
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)] as T
  const [name, member] = [pick(TOPICS), pick(MEMBERS)]
  const topic = harness.topics.byName(name)
  pick<() => unknown>([
    () => world.beat(member, pick([[name], TOPICS])),
    () => world.beat(member, null),
    () => world.beat(member, null, -1),
    () => harness.topics.set(name, (topic?.partitions ?? 0) + 1),
    () => random.below(4) === 0 && harness.topics.delete(name),
    () => topic && world.change(pick(['reset', 'delete-offsets', 'delete-group']), topic.id),
    () => world.endRound(),
    () => world.endRound({ isApplied: random.below(2) === 0, fails: true }),
    () => harness.advance(pick([100, 1000, 50_000])),
    () => {
      world.rounds.length = 0
      harness.reload(compacted(harness.log))
    },
  ])()
  harness.advance(0)
  // Keep only the newest round. The older rounds have timed out, and the real store would not apply them this late,
  // because it responds within ten seconds.
  world.rounds.splice(0, world.rounds.length - 1)
}

function settle(world: ShareWorld): void {
  for (let round = 0; round < 5; round++) {
    world.endRound()
    world.harness.advance(31_000)
    world.rounds.splice(0, world.rounds.length - 1)
  }
}

function check({ harness, store }: ShareWorld): void {
  const live = harness.shard.group('g')
  for (const { topicId, partitions } of live?.sharePartitions() ?? [])
    for (const partition of partitions) expect(store.has(`${topicId}:${partition}`)).toBe(true)
  const shard = replayed(harness.config, harness.topics, compacted(harness.log), 1)
  shard.loaded(harness.nowMs)
  const [now, loaded] = [live, shard.group('g')].map(
    (view) => view && [view.generation, new Set(view.describeMembers())],
  )
  expect(loaded).toEqual(now)
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'a share group assigns evenly, replays, and leaves no state behind (seed %i)',
  (seed) => {
    const world = new ShareWorld()
    const { harness } = world
    const random = new SeededRandom(`${seed}`)
    for (let steps = 0; steps < 200; steps++) {
      step(world, random)
      check(world)
    }
    const count = (harness.topics.byName('a')?.partitions ?? 0) + 1
    const id = harness.topics.set('a', count)
    settle(world)
    for (const member of MEMBERS) expect(world.beat(member, ['a']).error).toBe(ErrorCode.NONE)
    for (let round = 0; round < 3; round++) {
      world.endRound()
      harness.advance(100)
    }
    const shares = MEMBERS.map((member) => world.beat(member, ['a']).assignment?.[0]?.partitions ?? [])
    expect(new Set(shares.flat()).size).toBe(count)
    for (const { length } of shares) expect(Math.abs(length - Math.max(1, count / MEMBERS.length))).toBeLessThan(1)
    settle(world)
    world.change('delete-group', id)
    settle(world)
    expect(compacted(harness.log).filter(({ value }) => value !== null)).toEqual([])
    // No state may remain for existing topics. Deleted topics are ignored, because the share coordinator cleans those
    // up.
    expect([...world.store.keys()].filter((key) => harness.topics.byId(key.split(':')[0] ?? '') !== null)).toEqual([])
  },
)

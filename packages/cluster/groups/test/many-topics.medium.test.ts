import { afterEach, expect, test, vi } from 'vitest'
import { TopicNames } from '../src/regex/topic-names.ts'
import { TopicPattern } from '../src/regex/topic-pattern.ts'
import { Topics } from './consumer/harness.ts'
import { ShardHarness } from './shard-harness.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

afterEach(() => void vi.restoreAllMocks())

/** Creates a shard with ten topics per group. Even-numbered groups subscribe with a regular expression. */
function shardWith(groups: number): ShardHarness {
  const harness = new ShardHarness()
  const namesOf = (group: number): string[] => Array.from({ length: 10 }, (_, at) => `g${group}.t${at}`)
  for (let group = 0; group < groups; group++) for (const name of namesOf(group)) harness.topics.set(name, 1)
  for (let group = 0; group < groups; group++) {
    const subscription =
      group % 2 === 0 ? { topicNames: [], topicRegex: `.${group}[.].*` } : { topicNames: namesOf(group) }
    harness.beat('a', 0, { groupId: `g${group}`, ...subscription })
  }
  harness.advance(1)
  return harness
}

test('a change of a topic makes only the groups that read it look up their topics', () => {
  const harness = shardWith(40)
  const lookups = vi.spyOn(harness.topics, 'byName')
  const listings = vi.spyOn(harness.topics, 'names')
  const rebalanced = (change: () => unknown): string[] => {
    const generations = (): string[] =>
      Array.from(harness.shard.groups(), (group) => `${group.groupId} ${group.generation}`)
    const before = generations()
    lookups.mockClear()
    change()
    harness.advance(1)
    expect(lookups.mock.calls.length).toBeLessThan(50)
    return generations().flatMap((entry) => (before.includes(entry) ? [] : entry.split(' ', 1)))
  }
  expect(rebalanced(() => harness.topics.set('unread', 1))).toEqual([])
  expect(rebalanced(() => harness.topics.set('g2.new', 1))).toEqual(['g2'])
  expect(rebalanced(() => harness.topics.set('g3.t0', 2))).toEqual(['g3'])
  expect(rebalanced(() => harness.topics.set('g4.t0', 2))).toEqual(['g4'])
  expect(rebalanced(() => harness.topics.delete('g5.t0'))).toEqual(['g5'])
  expect(rebalanced(() => harness.topics.delete('g6.t0'))).toEqual(['g6'])
  expect(rebalanced(() => harness.topics.set('g5.t0', 1))).toEqual(['g5'])
  expect(listings).not.toHaveBeenCalled()
})

test('a new coordinator matches the regular expressions of its groups in many ticks, and no group rebalances', () => {
  const harness = shardWith(100)
  const written = harness.log.length
  harness.reload()
  const matches = vi.spyOn(TopicPattern.prototype, 'matches')
  let most = 0
  for (let before = 0; harness.shard.nextDueMs <= harness.nowMs; before = matches.mock.calls.length) {
    harness.took(harness.shard.tick(harness.nowMs))
    most = Math.max(most, matches.mock.calls.length - before)
  }
  expect(matches).toHaveBeenCalledTimes(50 * 1000)
  expect(most).toBeLessThan(20_000)
  expect(harness.log).toHaveLength(written)
})

test('the name list has every topic once, and no more deleted topics than live topics', () => {
  const random = new SeededRandom(process.env['MILLRACE_SEED'] ?? '1')
  const topics = new Topics()
  const list = new TopicNames(topics)
  for (let round = 0; round < 500; round++) {
    const { generation } = list
    const before = [...list.names]
    for (let changes = random.below(8); changes > 0; changes--)
      if (random.below(2) === 0) topics.set(`t${random.below(12)}`, 1)
      else topics.delete(`t${random.below(12)}`)
    list.refresh()
    const existing = [...topics.names()]
    expect(list.names.filter((name) => existing.includes(name)).toSorted()).toEqual(existing.toSorted())
    expect(list.names.length).toBeLessThanOrEqual(2 * existing.length)
    const kept = list.generation === generation ? before : []
    expect(list.names.slice(0, kept.length)).toEqual(kept)
  }
  expect(list.generation).toBeGreaterThan(0)
})

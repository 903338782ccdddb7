import { companionConfigs, ErrorCode, ZERO_UUID, companionsOf } from '@millrace/base'
import { expect, test } from 'vitest'
import { Harness } from '../harness.ts'

const SCHEDULE = '__scheduled.mail'
const DEAD_LETTERS = '__undeliverable.mail'

function withCompanions(): Harness {
  const cluster = new Harness().start(1)
  cluster.topic('mail', [[1]], { 'delete.protection': 'true' })
  for (const name of [SCHEDULE, DEAD_LETTERS])
    cluster.topic(name, [[1]], companionConfigs(name, { maxMessageBytes: 1_048_588 }))
  return cluster
}

const SETTINGS = [
  ['cleanup.policy', 'delete'],
  ['cleanup.policy', null],
  ['min.insync.replicas', '2'],
  ['min.insync.replicas', null],
  ['max.message.bytes', '90000000'],
  ['max.message.bytes', '1000'],
] as const

/**
 * The config changes to test, each sent through both AlterConfigs and IncrementalAlterConfigs. Every setting is changed
 * on the topic `mail`, and the cleanup policy also on its schedule topic.
 */
const REQUESTS = SETTINGS.flatMap(([name, value]) =>
  (name === 'cleanup.policy' ? ['mail', SCHEDULE] : ['mail']).flatMap((topic) => {
    const operations = [{ name, value, operation: value === null ? 'delete' : 'set' }] as const
    const resources = [{ kind: 2, name: topic, operations, configs: value === null ? [] : [{ name, value }] }]
    return (['alterConfigs', 'incrementalAlterConfigs'] as const).map((kind) => ({
      kind,
      resources,
      validateOnly: false,
    }))
  }),
)

test('after any two changes, companions are as durable, as large and as protected as their owner', () => {
  for (const requests of REQUESTS.flatMap((first) => REQUESTS.map((second) => [first, second]))) {
    const cluster = withCompanions()
    const get = (name: string, key: string) => cluster.image.configs({ kind: 'topic', name }).get(key)
    let largest = 0
    for (const request of requests) {
      cluster.ask(request)
      largest = Math.max(largest, Number(get('mail', 'max.message.bytes') ?? 0))
    }
    expect(get(SCHEDULE, 'cleanup.policy')).toBe('compact')
    expect(Number(get(SCHEDULE, 'segment.bytes'))).toBeGreaterThan(largest)
    for (const name of [SCHEDULE, DEAD_LETTERS]) {
      expect(get(name, 'min.insync.replicas')).toBe(get('mail', 'min.insync.replicas'))
      expect(Number(get(name, 'max.message.bytes'))).toBeGreaterThan(largest)
    }
    const topics = ['mail', SCHEDULE].map((name) => ({ name, topicId: ZERO_UUID }))
    for (const { error } of cluster.ask({ kind: 'deleteTopics', topics }))
      expect(error).toBe(ErrorCode.POLICY_VIOLATION)
  }
})

test('a schedule gets no second partition', () => {
  const topics = [{ topic: SCHEDULE, count: 2, assignments: null }]
  expect(withCompanions().ask({ kind: 'createPartitions', topics, validateOnly: false })).toMatchObject([
    { error: ErrorCode.INVALID_TOPIC_EXCEPTION },
  ])
})

test('leftover companions of a_b do not keep a.b from getting its own', () => {
  const cluster = new Harness().start(1)
  for (const name of [...companionsOf('a_b'), 'a.b', ...companionsOf('a.b')])
    expect(cluster.topic(name, [[1]]).name).toBe(name)
})

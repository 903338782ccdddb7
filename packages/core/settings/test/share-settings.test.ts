import { describe, expect, test } from 'vitest'
import { effectiveShareSettings, groupConfigProblem, groupConfigsProblem, listedTopicKeys } from '../src/index.ts'

const NONE: ReadonlyMap<string, string> = new Map()
const one = (name: string, value: string): ReadonlyMap<string, string> => new Map([[name, value]])

describe('the settings of a share group', () => {
  test('have the defaults of Kafka, but copy records to dead letters', () => {
    expect(effectiveShareSettings(NONE, NONE)).toEqual({
      sessionTimeoutMs: 45_000,
      heartbeatIntervalMs: 5000,
      autoOffsetReset: 'latest',
      isolation: 0,
      lockDurationMs: 30_000,
      deliveryCountLimit: 5,
      maxRecordLocks: 2000,
      mayRenew: true,
      deadLetterTopic: null,
      copiesRecords: true,
    })
  })

  test.each([
    ['share.auto.offset.reset', 'earliest', { autoOffsetReset: 'earliest' }],
    ['share.auto.offset.reset', 'by_duration:P1DT2H3M4.5S', { autoOffsetReset: { byDurationMs: 93_784_500 } }],
    ['share.isolation.level', 'read_committed', { isolation: 1 }],
    ['share.renew.acknowledge.enable', 'FALSE', { mayRenew: false }],
    ['share.partition.max.record.locks', '100', { maxRecordLocks: 100 }],
    ['errors.deadletterqueue.topic.name', ' dlq.jobs', { deadLetterTopic: 'dlq.jobs' }],
    ['errors.deadletterqueue.copy.record.enable', 'false', { copiesRecords: false }],
  ])('follow %s=%s', (name, value, expected) => {
    expect(groupConfigProblem(name, value, NONE)).toBeNull()
    expect(effectiveShareSettings(one(name, value), NONE)).toMatchObject(expected)
  })

  test.each(['none', 'by_duration:', 'by_duration:P', 'by_duration:PT', 'by_duration:-PT1H', 'by_duration:P1M'])(
    'cannot start at %s',
    (value) => {
      expect(groupConfigProblem('share.auto.offset.reset', value, NONE)).toContain('such as by_duration:PT1H')
    },
  )

  test('must be within the limits of the broker, which include its own value', () => {
    const lock = 'share.record.lock.duration.ms'
    expect(groupConfigProblem(lock, '1000', NONE)).toContain('at least 15000 (group.share.min.record.lock.duration.ms')
    expect(groupConfigProblem('share.delivery.count.limit', '11', NONE)).toContain('at most 10')
    expect(effectiveShareSettings(NONE, one(`group.${lock}`, '1000')).lockDurationMs).toBe(1000)
  })

  test('must have a session timeout above the heartbeat interval', () => {
    const broker = one('group.share.min.session.timeout.ms', '1')
    expect(groupConfigsProblem(one('share.session.timeout.ms', '5000'), broker)).toContain(
      'must be more than share.heartbeat',
    )
  })
})

test('only a topic that has the dead letter setting reports it', () => {
  const name = 'errors.deadletterqueue.group.enable'
  expect(listedTopicKeys(NONE).has(name)).toBe(false)
  expect(listedTopicKeys(one('mirror.promoted', 'true')).has(name)).toBe(false)
  expect([...listedTopicKeys(one(name, 'true')).keys()].filter((key) => !listedTopicKeys(NONE).has(key))).toEqual([
    name,
  ])
})

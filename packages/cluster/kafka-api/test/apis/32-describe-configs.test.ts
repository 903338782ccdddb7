import { ErrorCode, VERSION } from '@millrace/base'
import { BROKER_KEYS, GROUP_KEYS, MIRROR_SETTINGS, TOPIC_KEYS, VALIDATION_SETTINGS } from '@millrace/settings'
import { DescribeConfigsApi } from '@millrace/protocol'
import type { DescribeConfigsResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { harness } from '../harness.ts'
import type { TestClient } from '../harness.ts'

const SINCE_KAFKA_4_4 = /^(errors\.deadletterqueue|max\.decompressed|remote\.copy\.lag)\./
const KAFKA_SETTINGS = [...TOPIC_KEYS.keys()].filter(
  (name) =>
    ![
      ...MIRROR_SETTINGS,
      ...VALIDATION_SETTINGS,
      'backup.enable',
      'delete.protection',
      'scheduler.enable',
      'scheduler.max.records',
    ].includes(name) && !SINCE_KAFKA_4_4.test(name),
)

type Result = DescribeConfigsResponse['results'][number]

function ask(
  client: TestClient,
  resourceType: number,
  resourceName: string,
  { keys = null, version = 4 }: { keys?: readonly string[] | null; version?: number } = {},
): Result {
  const answer = client.ask(DescribeConfigsApi, version, {
    resources: [{ resourceType, resourceName, configurationKeys: keys }],
    includeSynonyms: true,
    includeDocumentation: version >= 3,
  })
  return answer.results[0] as Result
}

const entry = (result: Result, name: string) => result.configs.find((config) => config.name === name)

describe('DescribeConfigs', () => {
  test.each([1, 2, 3, 4])('of a topic returns every known setting in version %i', (version) => {
    const { broker, connect } = harness()
    broker.topic('t')
    const result = ask(connect(), 2, 't', { version })
    expect(result.configs.map(({ name }) => name).sort()).toEqual(KAFKA_SETTINGS.toSorted())
    expect(entry(result, 'retention.ms')).toMatchObject({ value: '604800000', configSource: 5, isSensitive: false })
  })

  test('returns all settings that are asked for when a resource is named several times', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const namesFor = (...lists: (string[] | null)[]): string[] => {
      const resources = lists.map((configurationKeys) => ({ resourceType: 2, resourceName: 't', configurationKeys }))
      const request = { resources, includeSynonyms: false, includeDocumentation: false }
      const { results } = connect().ask(DescribeConfigsApi, 2, request)
      return results.flatMap(({ configs }) => configs.map(({ name }) => name)).toSorted()
    }
    expect(namesFor(['retention.ms'], ['segment.ms'])).toEqual(['retention.ms', 'segment.ms'])
    expect(namesFor(null, ['segment.ms'])).toEqual(KAFKA_SETTINGS.toSorted())
  })

  test('returns the source of a value, and its synonyms in order of precedence', () => {
    const { broker, connect } = harness({ properties: { 'log.retention.hours': '2', 'log.segment.bytes': '2097152' } })
    broker.topic('t')
    const client = connect()
    expect(entry(ask(client, 2, 't'), 'retention.ms')).toMatchObject({ value: '7200000', configSource: 4 })
    broker.image.set({ kind: 'broker', name: '' }, 'log.retention.ms', '5000')
    expect(entry(ask(client, 2, 't'), 'retention.ms')).toMatchObject({ value: '5000', configSource: 3 })
    broker.image.set({ kind: 'broker', name: '1' }, 'log.retention.ms', '6000')
    broker.image.set({ kind: 'topic', name: 't' }, 'retention.ms', '7000')
    const own = entry(ask(client, 2, 't'), 'retention.ms')
    expect(own).toMatchObject({ value: '7000', configSource: 1, configType: 5 })
    expect(own?.synonyms.slice(0, 4)).toEqual([
      { name: 'retention.ms', value: '7000', source: 1 },
      { name: 'log.retention.ms', value: '6000', source: 2 },
      { name: 'log.retention.ms', value: '5000', source: 3 },
      { name: 'log.retention.hours', value: '2', source: 4 },
    ])
    expect(own?.synonyms.at(-1)).toMatchObject({ value: '604800000', source: 5 })
    expect(own?.documentation).toMatch(/\w/)
  })

  test('returns values without the spaces that are ignored when they are read', () => {
    const { broker, connect } = harness({ properties: { 'log.cleanup.policy': 'compact , delete' } })
    broker.topic('t')
    broker.image.set({ kind: 'topic', name: 't' }, 'retention.ms', ' 300000 ')
    broker.image.set({ kind: 'topic', name: 't' }, 'unclean.leader.election.enable', ' TRUE')
    broker.image.set({ kind: 'broker', name: '1' }, 'log.cleaner.threads', ' 2 ')
    const client = connect()
    const topic = ask(client, 2, 't')
    expect(entry(topic, 'retention.ms')).toMatchObject({ value: '300000', synonyms: [{ value: '300000' }, {}] })
    expect(entry(topic, 'unclean.leader.election.enable')?.value).toBe('true')
    expect(entry(topic, 'cleanup.policy')?.value).toBe('compact,delete')
    expect(entry(ask(client, 4, '1'), 'log.cleaner.threads')?.value).toBe('2')
  })

  test("returns the effective delivery limit when a group's own limit exceeds a lowered maximum", () => {
    const { broker, connect } = harness({ properties: { 'group.share.max.delivery.count.limit': '6' } })
    broker.image.set({ kind: 'group', name: 'g' }, 'share.delivery.count.limit', '10')
    const limit = entry(ask(connect(), 32, 'g'), 'share.delivery.count.limit')
    expect(limit).toMatchObject({ value: '6', configSource: 8 })
    expect(limit?.synonyms[0]?.value).toBe('10')
  })

  test('ignores stored values that are no longer valid', () => {
    const { broker, connect } = harness({ properties: { 'log.retention.hours': '2' } })
    broker.topic('t')
    broker.image.set({ kind: 'broker', name: '' }, 'log.retention.ms', '0')
    const client = connect()
    expect(entry(ask(client, 2, 't'), 'retention.ms')).toMatchObject({ value: '7200000', configSource: 4 })
    expect(entry(ask(client, 4, '1'), 'log.retention.ms')).toMatchObject({ value: null, configSource: 5 })
  })

  test('of a group, even one that does not exist, returns its settings with the broker settings that supply their defaults', () => {
    const { broker, connect } = harness({ properties: { 'group.consumer.heartbeat.interval.ms': '6000' } })
    broker.image.set({ kind: 'group', name: 'g' }, 'consumer.session.timeout.ms', '50000')
    const client = connect()
    const result = ask(client, 32, 'g')
    expect(result.configs.map(({ name }) => name)).toEqual([...GROUP_KEYS.keys()])
    expect(entry(result, 'consumer.session.timeout.ms')).toMatchObject({
      value: '50000',
      configSource: 8,
      readOnly: false,
      configType: 3,
      synonyms: [
        { name: 'consumer.session.timeout.ms', value: '50000', source: 8 },
        { name: 'group.consumer.session.timeout.ms', value: '45000', source: 5 },
      ],
    })
    expect(entry(result, 'consumer.heartbeat.interval.ms')).toMatchObject({ value: '6000', configSource: 4 })
    expect(entry(ask(client, 32, 'none'), 'consumer.session.timeout.ms')).toMatchObject({
      value: '45000',
      configSource: 5,
    })
    expect(ask(client, 32, '')).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, configs: [] })
  })

  test('of this broker returns every known setting and those of server.properties, without passwords', () => {
    const { broker, connect } = harness({
      properties: {
        'node.id': '1',
        'ssl.keystore.password': 'hush',
        'some.plugin.secret': 'hush',
        'log.dirs': '/data',
      },
    })
    broker.image.set({ kind: 'broker', name: '1' }, 'fetch.max.bytes', '1048576')
    const result = ask(connect(), 4, '1')
    expect([...BROKER_KEYS.keys()].filter((name) => entry(result, name) === undefined)).toEqual([
      'follower.replication.throttled.rate',
      'leader.replication.throttled.rate',
      'replica.alter.log.dirs.io.max.bytes.per.second',
    ])
    expect(entry(result, 'default.replication.factor')).toMatchObject({ value: '1', configSource: 5 })
    expect(entry(result, 'log.dirs')).toMatchObject({ value: '/data', configSource: 4, readOnly: true })
    expect(entry(result, 'fetch.max.bytes')).toMatchObject({ value: '1048576', configSource: 2 })
    expect(entry(result, 'log.retention.ms')).toMatchObject({ value: null, configSource: 5, synonyms: [] })
    expect(entry(result, 'some.plugin.secret')).toMatchObject({ value: null, isSensitive: true })
    expect(JSON.stringify(result)).not.toContain('hush')
    expect(entry(result, 'millrace.version')).toMatchObject({ value: VERSION, configSource: 5, readOnly: true })
  })

  test('returns only the requested settings; an empty list requests all', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    expect(ask(client, 2, 't', { keys: ['cleanup.policy', 'nonsense'] }).configs.map(({ name }) => name)).toEqual([
      'cleanup.policy',
    ])
    expect(ask(client, 2, 't', { keys: [] }).configs).toHaveLength(KAFKA_SETTINGS.length)
  })

  test('of the cluster-wide defaults returns only what was set', () => {
    const { broker, connect } = harness()
    const client = connect()
    expect(ask(client, 4, '').configs).toEqual([])
    broker.image.set({ kind: 'broker', name: '' }, 'log.retention.ms', '5000')
    expect(ask(client, 4, '').configs).toMatchObject([{ name: 'log.retention.ms', value: '5000', configSource: 3 }])
  })

  test('of an unknown topic, another broker or an unknown resource type returns an error', () => {
    const { connect } = harness()
    const client = connect()
    expect(ask(client, 2, 'nowhere')).toMatchObject({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, configs: [] })
    for (const name of ['', 'a b'])
      expect(ask(client, 2, name)).toMatchObject({ errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, configs: [] })
    expect(ask(client, 4, '7')).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, configs: [] })
    expect(ask(client, 99, 'x')).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, configs: [] })
    expect(ask(client, 8, '1')).toMatchObject({ errorCode: 0, configs: [] })
  })
})

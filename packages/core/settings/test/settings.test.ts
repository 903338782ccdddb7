import { describe, expect, test } from 'vitest'
import { LONG_MAX } from '@millrace/base'
import {
  BROKER_KEYS,
  brokerConfigProblem,
  brokerConfigValue,
  effectiveGroupTimes,
  effectiveTopicConfig,
  GROUP_KEYS,
  groupConfigProblem,
  groupConfigsProblem,
  mergeLayers,
  TOPIC_KEYS,
  topicConfigProblem,
  topicConfigsProblem,
} from '../src/index.ts'

const NONE: ReadonlyMap<string, string> = new Map()
const properties = (values: Record<string, string>): ReadonlyMap<string, string> => new Map(Object.entries(values))

describe('the declarations', () => {
  test('every default is valid', () => {
    const wrong = [...TOPIC_KEYS.values(), ...BROKER_KEYS.values(), ...GROUP_KEYS.values()].filter(
      (key) => key.default !== null && key.problem(key.default) !== null,
    )
    expect(wrong.map((key) => key.name)).toEqual([])
  })

  test('the topic defaults are those of Kafka', () => {
    const defaults = Object.fromEntries([...TOPIC_KEYS.values()].map((key) => [key.name, key.default]))
    expect(defaults).toMatchObject({
      'cleanup.policy': 'delete',
      'compression.type': 'producer',
      'delete.retention.ms': '86400000',
      'flush.messages': '9223372036854775807',
      'max.message.bytes': '1048588',
      'message.timestamp.after.max.ms': '3600000',
      'message.timestamp.type': 'CreateTime',
      'min.insync.replicas': '1',
      'retention.bytes': '-1',
      'retention.ms': '604800000',
      'segment.bytes': '1073741824',
      'segment.jitter.ms': '0',
      'segment.ms': '604800000',
      'unclean.leader.election.enable': 'false',
    })
    // Kafka has 37 topic settings. Millrace adds 4 for mirror topics, 6 for schema validation, 1 for backups, 1 for delete protection and 2 for
    // the scheduler.
    expect(TOPIC_KEYS.size).toBe(51)
  })

  test('every broker setting that supplies a topic default exists', () => {
    const missing = [...TOPIC_KEYS.values()].flatMap((key) =>
      key.brokerKeys.filter(({ name }) => !BROKER_KEYS.has(name)),
    )
    expect(missing).toEqual([])
  })

  test('the settings of Kafka’s server.properties are known, without duplicates and in alphabetical order', () => {
    const names = [...BROKER_KEYS.keys()]
    expect(names).toEqual([...names].sort())
    expect(names.length).toBeGreaterThan(330)
    for (const name of ['num.io.threads', 'ssl.provider', 'log.cleaner.threads'])
      expect(BROKER_KEYS.get(name)?.effect).toBe('none')
    for (const name of ['node.id', 'listeners', 'log.dirs', 'flush.mode', 'log.retention.hours', 'min.insync.replicas'])
      expect(BROKER_KEYS.get(name)?.effect).toBe('yes')
    for (const name of ['group.max.size', 'offsets.topic.replication.factor', 'group.consumer.assignors'])
      expect(BROKER_KEYS.get(name)?.effect).toBe('yes')
  })

  test('every setting with an effect has documentation', () => {
    const silent = [...TOPIC_KEYS.values(), ...BROKER_KEYS.values()].filter((key) => key.documentation.length < 15)
    expect(silent).toEqual([])
  })
})

describe('an invalid value', () => {
  test.each([
    ['segment.bytes', '-1'],
    ['segment.bytes', '1048575'],
    ['segment.bytes', '2147483648'],
    ['segment.bytes', '1e9'],
    ['segment.bytes', ''],
    ['retention.ms', '9223372036854775808'],
    ['retention.ms', '-2'],
    ['retention.ms', 'a week'],
    ['cleanup.policy', 'delete,shred'],
    ['compression.type', 'Gzip'],
    ['compression.gzip.level', '0'],
    ['min.cleanable.dirty.ratio', '1.5'],
    ['min.cleanable.dirty.ratio', 'NaN'],
    ['min.insync.replicas', '0'],
    ['unclean.leader.election.enable', 'yes'],
    ['leader.replication.throttled.replicas', '1-2'],
    ['message.timestamp.type', 'CreatedTime'],
    ['no.such.key', '1'],
    ['__proto__', '1'],
  ])('%s=%s is refused by name', (name, value) => {
    expect(topicConfigProblem(name, value)).toContain(name)
  })

  test('is refused with a description of valid values', () => {
    expect(topicConfigProblem('segment.ms', '0')).toBe('segment.ms=0: must be an integer of at least 1')
    expect(topicConfigProblem('segment.bytes', '1e9')).toContain('must be an integer of at least 1048576')
    expect(topicConfigProblem('segment.bytes', '9999999999')).toContain('from 1048576 to 2147483647')
    expect(topicConfigProblem('compression.type', 'gz')).toContain('zstd, lz4, snappy, gzip or producer')
    expect(brokerConfigProblem('log.retention.ms', '0')).toBe(
      'log.retention.ms=0: must be at least 1, or -1 for no limit',
    )
    expect(brokerConfigProblem('log.roll.ms', '-1')).toBe('log.roll.ms=-1: must be an integer of at least 1')
  })

  test('an unknown name is refused with a list of known ones, the most similar first', () => {
    expect(topicConfigProblem('retention.mss', '1')).toContain(
      'unknown topic setting "retention.mss"; the topic settings are retention.ms, ',
    )
    expect(topicConfigProblem('retension.bytes', '1')).toContain('settings are retention.bytes, ')
    expect(topicConfigProblem('x', '1')?.split(', ')).toHaveLength(TOPIC_KEYS.size)
  })

  test('a very long value is shortened in the message', () => {
    expect((topicConfigProblem('cleanup.policy', 'x'.repeat(1_000_000)) as string).length).toBeLessThan(500)
    expect((topicConfigProblem('retention.ms', '9'.repeat(1_000_000)) as string).length).toBeLessThan(500)
  })

  test('an unknown broker setting is accepted, a known one is checked', () => {
    expect(brokerConfigProblem('my.plugin.setting', 'x')).toBeNull()
    expect(brokerConfigProblem('num.io.threads', 'many')).toContain('num.io.threads')
  })
})

describe('a valid value', () => {
  test.each([
    ['retention.ms', '-1'],
    ['retention.ms', '9223372036854775807'],
    ['retention.bytes', '1000'],
    ['cleanup.policy', 'compact, delete'],
    ['cleanup.policy', ''],
    ['cleanup.policy', 'compact,compact'],
    ['leader.replication.throttled.replicas', '*'],
    ['leader.replication.throttled.replicas', '0:1,1:2'],
    ['min.cleanable.dirty.ratio', '0.01'],
    ['unclean.leader.election.enable', 'TRUE'],
    ['message.format.version', '3.0'],
  ])('%s=%s is accepted', (name, value) => {
    expect(topicConfigProblem(name, value)).toBeNull()
  })

  test.each(['TRUE', 'True ', 'true'])('of a broker reads true from "%s"', (value) => {
    expect(brokerConfigValue(properties({ 'auto.create.topics.enable': value }), 'auto.create.topics.enable')).toBe(
      'true',
    )
  })
})

describe('the settings of a topic', () => {
  test('are the parsed defaults without overrides', () => {
    expect(effectiveTopicConfig(NONE, NONE)).toEqual({
      cleanupPolicy: ['delete'],
      compressionType: 'producer',
      deleteRetentionMs: 86_400_000,
      fileDeleteDelayMs: 60_000,
      indexIntervalBytes: 4096,
      localRetentionBytes: -1,
      localRetentionMs: 604_800_000,
      maxCompactionLagMs: LONG_MAX,
      maxMessageBytes: 1_048_588,
      messageTimestampAfterMaxMs: 3_600_000,
      messageTimestampBeforeMaxMs: LONG_MAX,
      messageTimestampType: 'CreateTime',
      minCleanableDirtyRatio: 0.5,
      minCompactionLagMs: 0,
      minInsyncReplicas: 1,
      remoteLogCopyDisable: false,
      remoteLogDeleteOnDisable: false,
      remoteStorageEnable: false,
      retentionBytes: -1,
      retentionMs: 604_800_000,
      segmentBytes: 1_073_741_824,
      segmentIndexBytes: 10_485_760,
      segmentJitterMs: 0,
      segmentMs: 604_800_000,
      uncleanLeaderElectionEnable: false,
    })
  })

  test('come from the topic first, then from the broker settings in their order', () => {
    const broker = properties({ 'log.retention.hours': '2', 'log.retention.minutes': '3' })
    expect(effectiveTopicConfig(NONE, broker).retentionMs).toBe(180_000)
    expect(effectiveTopicConfig(NONE, mergeLayers(properties({ 'log.retention.ms': '7' }), broker)).retentionMs).toBe(7)
    expect(effectiveTopicConfig(properties({ 'retention.ms': '5' }), broker).retentionMs).toBe(5)
  })

  test('are unlimited for -1 in any unit', () => {
    expect(effectiveTopicConfig(NONE, properties({ 'log.retention.hours': '-1' })).retentionMs).toBe(-1)
    expect(effectiveTopicConfig(NONE, properties({ 'log.retention.ms': '-5' })).retentionMs).toBe(-1)
  })

  test('ignore invalid values, which earlier versions stored', () => {
    expect(effectiveTopicConfig(NONE, properties({ 'log.segment.bytes': 'big' })).segmentBytes).toBe(1_073_741_824)
    const [stored, file] = [properties({ 'log.retention.ms': '0' }), properties({ 'log.retention.ms': '3600000' })]
    expect(effectiveTopicConfig(NONE, stored).retentionMs).toBe(604_800_000)
    expect(effectiveTopicConfig(NONE, mergeLayers(stored, file)).retentionMs).toBe(3_600_000)
    expect(effectiveTopicConfig(properties({ 'segment.ms': '0' }), NONE).segmentMs).toBe(604_800_000)
  })

  test('have each cleanup policy once', () => {
    expect(effectiveTopicConfig(properties({ 'cleanup.policy': 'compact, compact' }), NONE).cleanupPolicy).toEqual([
      'compact',
    ])
  })

  test('can contradict each other', () => {
    const contradiction = properties({ 'min.compaction.lag.ms': '10', 'max.compaction.lag.ms': '9' })
    expect(topicConfigsProblem(contradiction, NONE)).toContain('min.compaction.lag.ms')
    expect(topicConfigsProblem(NONE, NONE)).toBeNull()
  })
})

describe('the settings of a group', () => {
  const SESSION = 'consumer.session.timeout.ms'

  test('are those of the broker by default', () => {
    const broker = properties({ 'group.consumer.heartbeat.interval.ms': '4000' })
    expect(effectiveGroupTimes(properties({ [SESSION]: '50000' }), broker)).toEqual({
      sessionTimeoutMs: 50_000,
      heartbeatIntervalMs: 4000,
      assignmentIntervalMs: 1000,
    })
  })

  test('must be within the limits of the broker', () => {
    expect(groupConfigProblem(SESSION, '45000', NONE)).toBeNull()
    expect(groupConfigProblem(SESSION, '44999', NONE)).toContain('at least 45000 (group.consumer.min.session')
    expect(groupConfigProblem(SESSION, '60001', NONE)).toContain('at most 60000 (group.consumer.max.session')
    expect(groupConfigProblem(SESSION, '1', properties({ 'group.consumer.min.session.timeout.ms': '1' }))).toBeNull()
    expect(groupConfigProblem(SESSION, 'x', NONE)).toContain('an integer')
    expect(groupConfigProblem('streams.session.timeout.ms', '45000', NONE)).toContain('unknown group setting')
  })

  test('are adjusted to limits that changed after they were set', () => {
    const broker = properties({
      'group.consumer.min.heartbeat.interval.ms': '5000',
      'group.consumer.max.session.timeout.ms': '50000',
    })
    expect(effectiveGroupTimes(properties({ [SESSION]: '60000' }), broker)).toEqual({
      sessionTimeoutMs: 50_000,
      heartbeatIntervalMs: 5000,
      assignmentIntervalMs: 1000,
    })
  })

  test('can be the broker’s own value outside of the default limits', () => {
    const broker = properties({ 'group.consumer.session.timeout.ms': '6000' })
    expect(effectiveGroupTimes(NONE, broker).sessionTimeoutMs).toBe(6000)
    expect(groupConfigProblem(SESSION, '6000', broker)).toBeNull()
    expect(groupConfigProblem(SESSION, '5999', broker)).toContain('at least 6000')
  })

  test('can be set to their defaults', () => {
    for (const { name, default: value } of GROUP_KEYS.values())
      expect(groupConfigProblem(name, value ?? '', NONE)).toBeNull()
  })

  test('must have a session timeout above the heartbeat interval', () => {
    const heartbeat = properties({ 'consumer.heartbeat.interval.ms': '45000' })
    const longer = properties({ 'group.consumer.max.heartbeat.interval.ms': '45000' })
    expect(groupConfigsProblem(heartbeat, longer)).toContain('must be more than')
    expect(groupConfigsProblem(NONE, NONE)).toBeNull()
  })
})

test('a storage URL with credentials is refused without repeating them', () => {
  expect(brokerConfigProblem('remote.log.storage.url', 's3://key:secret@bucket')).toBe(
    'remote.log.storage.url: must be s3://BUCKET/PREFIX or file:///DIRECTORY, without credentials',
  )
})

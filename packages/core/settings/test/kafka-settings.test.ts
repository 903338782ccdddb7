import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { BROKER_KEYS, brokerConfigConflicts, GROUP_KEYS, type ConfigKey, TOPIC_KEYS } from '../src/index.ts'

interface KafkaSetting {
  readonly scope: 'broker' | 'topic' | 'group'
  readonly name: string
  readonly type: string
  readonly numbers: readonly (readonly [least: bigint, most: bigint])[]
  readonly change: 'cluster' | 'broker' | 'fixed' | '-'
  readonly fallback: string | null
}

const BITS: Readonly<Record<string, number>> = { short: 16, int: 32, long: 64 }
const KEYS = { broker: BROKER_KEYS, topic: TOPIC_KEYS, group: GROUP_KEYS }
const SETTINGS = readFileSync(new URL('kafka-settings.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map(settingOf)

function settingOf(line: string): KafkaSetting {
  const [scope = '', name = '', type = '', numbers = '', change = '', ...rest] = line.split(/ +/)
  const fallback = rest.join(' ')
  const bound = 2n ** BigInt((BITS[type] ?? 1) - 1)
  const ranges = numbers === '-' ? [] : numbers.split(',')
  return {
    scope: scope as KafkaSetting['scope'],
    name,
    type,
    numbers: ranges.map((range) => {
      const [min = '', max = range] = range.split('..')
      return [min === '' ? -bound : BigInt(min), max === '' ? bound - 1n : BigInt(max)]
    }),
    change: change as KafkaSetting['change'],
    fallback: fallback === '-' ? null : fallback.replace(/^""$/, ''),
  }
}

/** Settings for which Millrace rejects meaningless numbers that Kafka accepts. */
const STRICTER = new Set([
  'broker.heartbeat.interval.ms',
  'broker.id',
  'broker.session.timeout.ms',
  'controller.quorum.election.timeout.ms',
  'default.replication.factor',
  'group.initial.rebalance.delay.ms',
  'group.max.session.timeout.ms',
  'group.min.session.timeout.ms',
  'offset.metadata.max.bytes',
  'replica.high.watermark.checkpoint.interval.ms',
  'replica.lag.time.max.ms',
])

const OTHER_DEFAULTS: Readonly<Record<string, string>> = {
  // The heartbeat intervals are shorter than Kafka's, because members learn of a rebalance only from a heartbeat
  // response.
  'group.consumer.heartbeat.interval.ms': '3000',
  'group.consumer.min.heartbeat.interval.ms': '3000',
  'consumer.heartbeat.interval.ms': '3000',
  'log.dir': '/tmp/millrace',
  // With Kafka's defaults, a lost disk loses records, a stopped group its offsets, and a dead letter its content.
  'offsets.retention.minutes': '2147483647',
  'default.replication.factor': '3',
  'errors.deadletterqueue.copy.record.enable': 'true',
}

/**
 * Listener and security settings that are dynamic in Kafka but static in Millrace. Millrace reads the settings only at
 * startup, although it does reload a referenced file, such as a keystore, when the file changes.
 */
const FIXED_HERE = new Set([
  'listeners',
  'listener.security.protocol.map',
  'sasl.enabled.mechanisms',
  'sasl.jaas.config',
  'ssl.cipher.suites',
  'ssl.client.auth',
  'ssl.enabled.protocols',
  'ssl.endpoint.identification.algorithm',
  'ssl.key.password',
  'ssl.keystore.certificate.chain',
  'ssl.keystore.key',
  'ssl.keystore.location',
  'ssl.keystore.password',
  'ssl.keystore.type',
  'ssl.truststore.certificates',
  'ssl.truststore.location',
  'ssl.truststore.password',
  'ssl.truststore.type',
])

function keyOf({ scope, name }: KafkaSetting): ConfigKey {
  const key = KEYS[scope].get(name)
  if (key === undefined) throw new Error(`${name} is not declared`)
  return key
}

describe('every setting of Apache Kafka', () => {
  test('has the same type and default', () => {
    expect(SETTINGS.length).toBeGreaterThan(370)
    for (const setting of SETTINGS) {
      const { name, type, default: fallback } = keyOf(setting)
      expect([name, type, fallback]).toEqual([name, setting.type, OTHER_DEFAULTS[name] ?? setting.fallback])
    }
  })

  test('accepts the same numbers', () => {
    const whole = SETTINGS.filter(({ type }) => type in BITS)
    const differences = whole.filter((setting) => {
      const { numbers } = setting
      const edges = numbers.flatMap((range) => range.flatMap((edge) => [edge - 1n, edge, edge + 1n]))
      const taken = edges.filter((value) => keyOf(setting).problem(String(value)) === null)
      const expected = edges.filter((value) => numbers.some(([min, max]) => min <= value && value <= max))
      return taken.join() !== expected.join()
    })
    expect(differences.map(({ name }) => name)).toEqual([...STRICTER])
  })

  test('can be changed while a broker runs if Kafka allows it', () => {
    for (const setting of SETTINGS) {
      if (setting.scope !== 'broker') continue
      const { name, dynamic } = keyOf(setting)
      expect([name, dynamic]).toEqual([name, setting.change !== 'fixed' && !FIXED_HERE.has(name)])
    }
  })
})

describe('combinations of broker settings that Kafka refuses', () => {
  test.each([
    [
      'group.consumer.heartbeat.interval.ms=20000 group.consumer.max.heartbeat.interval.ms=15000',
      'group.consumer.heartbeat.interval.ms (20000) must not be more than group.consumer.max.heartbeat.interval.ms (15000)',
    ],
    ['group.consumer.min.session.timeout.ms=9 group.consumer.max.session.timeout.ms=8', 'must not be more than'],
    ['group.consumer.session.timeout.ms=3000', 'group.consumer.heartbeat.interval.ms (3000) must be less than'],
    ['group.consumer.heartbeat.interval.ms=45000', 'must be less than group.consumer.session.timeout.ms (45000)'],
    ['connections.max.idle.ms=100', 'connection.failed.authentication.delay.ms (100) must be less than'],
    ['replica.lag.time.max.ms=499', 'replica.fetch.wait.max.ms (500) must not be more than'],
    ['queued.max.request.bytes=1000 socket.request.max.bytes=1001', 'socket.request.max.bytes (1001) must not be more'],
  ])('%s', (settings, message) => {
    const [conflict] = brokerConfigConflicts(propertiesOf(settings))
    expect(conflict?.message).toContain(message)
    expect(settings).toContain(conflict?.keys[0])
  })

  test.each([
    '',
    'connections.max.idle.ms=-1',
    'queued.max.request.bytes=0',
    'replica.lag.time.max.ms=soon',
    // In Kafka, these values conflict with the defaults of related settings. Millrace adjusts those defaults to fit.
    'group.consumer.min.heartbeat.interval.ms=5000',
    'group.consumer.session.timeout.ms=6000',
  ])('do not include "%s"', (settings) => {
    expect(brokerConfigConflicts(propertiesOf(settings))).toEqual([])
  })
})

function propertiesOf(settings: string): ReadonlyMap<string, string> {
  return new Map(settings.split(' ').map((pair) => pair.split('=') as [string, string]))
}

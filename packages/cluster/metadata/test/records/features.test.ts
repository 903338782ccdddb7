import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createImage, shareVersion } from '../../src/index.ts'
import { Harness } from '../harness.ts'

const [UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE] = [1, 2, 3]
const TOPIC = 'errors.deadletterqueue.topic.name'
const ENABLED = { 'errors.deadletterqueue.group.enable': 'true' }

function setLevel(
  cluster: Harness,
  level: number,
  { upgradeType = UPGRADE, validateOnly = false } = {},
): string | null {
  const updates = [{ name: 'share.version', level, upgradeType }]
  return cluster.ask({
    kind: 'updateFeatures',
    updates,
    controllerLevels: new Map(),
    validateOnly,
  }).message
}

function setOnGroup(cluster: Harness, name: string, value: string): string | null | undefined {
  const resources = [{ kind: 32, name: 'g', operations: [{ name, operation: 'set', value } as const] }]
  return cluster.ask({ kind: 'incrementalAlterConfigs', validateOnly: false, resources })[0]?.message
}

function withDeadLetters(properties: Record<string, string> = {}): Harness {
  const cluster = new Harness(properties).start(1)
  cluster.topic('dlq.jobs', [[1]], ENABLED)
  setLevel(cluster, 2)
  return cluster
}

describe('share.version', () => {
  test('is 1 until it is upgraded, and is part of snapshots', () => {
    const cluster = new Harness().start(1)
    expect(setLevel(cluster, 2, { validateOnly: true })).toBeNull()
    expect(shareVersion(cluster.image)).toBe(1)
    expect(setLevel(cluster, 2)).toBeNull()
    const loaded = createImage()
    loaded.load(1, cluster.machine.snapshot())
    expect(shareVersion(loaded)).toBe(2)
  })

  test('is not upgraded by a request that also has an invalid update', () => {
    const cluster = new Harness().start(1)
    const updates = ['share.version', 'group.version'].map((name) => ({ name, level: 2, upgradeType: UPGRADE }))
    const { error } = cluster.ask({ kind: 'updateFeatures', updates, controllerLevels: new Map(), validateOnly: false })
    expect([error, shareVersion(cluster.image)]).toEqual([ErrorCode.INVALID_UPDATE_VERSION, 1])
  })

  test('is lowered only by a downgrade, and never to 0', () => {
    const cluster = withDeadLetters()
    expect(setLevel(cluster, 1)).toContain('request a downgrade')
    expect(setLevel(cluster, 0, { upgradeType: UNSAFE_DOWNGRADE })).toContain('supports the levels 1 to 2')
    expect(setLevel(cluster, 1, { upgradeType: SAFE_DOWNGRADE })).toBeNull()
    expect(shareVersion(cluster.image)).toBe(1)
  })

  test('needs an unsafe downgrade while a group has a dead letter topic, whose other settings can still be changed', () => {
    const cluster = withDeadLetters()
    expect(setOnGroup(cluster, TOPIC, 'dlq.jobs')).toBeNull()
    expect(setLevel(cluster, 1, { upgradeType: SAFE_DOWNGRADE })).toContain(
      'group "g" would no longer write dead letters',
    )
    expect(setLevel(cluster, 1, { upgradeType: UNSAFE_DOWNGRADE })).toBeNull()
    expect(setOnGroup(cluster, 'share.delivery.count.limit', '3')).toBeNull()
    expect(setOnGroup(cluster, TOPIC, '')).toBeNull()
  })
})

describe('the dead letter topic of a group', () => {
  test('is refused at level 1', () => {
    expect(setOnGroup(new Harness().start(1), TOPIC, 'dlq.jobs')).toContain('cluster features share.version=2')
  })

  test.each([
    ['jobs', 'must begin with "dlq."'],
    ['__consumer_offsets', 'reserved for internal topics'],
    ['dlq.a b', 'must have only a-z'],
    ['dlq.missing', 'does not exist; create it with errors.deadletterqueue.group.enable=true'],
    ['dlq.plain', 'set errors.deadletterqueue.group.enable=true on it'],
  ])('is refused if it is %s', (topic, message) => {
    const cluster = withDeadLetters()
    cluster.topic('dlq.plain', [[1]])
    expect(setOnGroup(cluster, TOPIC, topic)).toContain(message)
  })

  test('may be missing and have any name if the broker allows that', () => {
    const cluster = withDeadLetters({
      'errors.deadletterqueue.auto.create.topics.enable': 'true',
      'errors.deadletterqueue.topic.name.prefix': '',
    })
    expect(setOnGroup(cluster, TOPIC, 'failed')).toBeNull()
  })
})

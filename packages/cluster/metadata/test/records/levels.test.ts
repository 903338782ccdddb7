import { METADATA_LEVEL_FEATURE, overrideLimits } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { FINALIZATION } from '../../src/records/features.ts'
import {
  configRecord,
  createControllerMachine,
  createImage,
  decodeBatch,
  encodeBatch,
  type FollowedImage,
  hasSplitDecisions,
  levelOfRecord,
  metadataLevel,
  type MetadataRecord,
  NEWEST_LEVEL,
  restoredClusterRecords,
  settingForm,
} from '../../src/index.ts'
import { OLD_TABLES, typedForm } from '../../src/records/record-forms.ts'
import { rowRecord } from '../../src/records/records.ts'
import { Harness } from '../harness.ts'

const ID = 'AAAAAAAAAAAAAAAAAAAAAQ'
const TOPIC: MetadataRecord = { name: 'topic', value: { topicId: ID, name: 't' } }
const MOVE = `"topicId":"${ID}","partition":0,"from":[1],"to":[2]`

/** Every kind of state that Millrace 0.1 stores as a setting, in that version's encoding. */
const SETTINGS = (
  [
    ['founding', 'backups', 'true'],
    ['logins', 'login.secret', 'secret'],
    ['removed users', 'team:alice', ''],
    ['log-dirs/12', 'C:/data', `{"directoryId":"${ID}","path":"C:/data","freeBytes":5e+21,"isCordonedInFile":true}`],
    ['balancer', 'status', '{"state":"moving","reason":null}'],
    ['balancer', 'rate', '1000'],
    ['balancer', 'lost/3', '3'],
    ['balancer', `move/${ID}/0`, `{${MOVE},"sinceMs":1.5}`],
    [
      'balancer-notes',
      '7',
      `{"atMs":2.5,"controller":1,"writer":{"id":1,"epoch":4},"changes":[{${MOVE},"topic":"t","reason":"uneven"}]}`,
    ],
    ['tier-locations', '1', 's3://bucket'],
    ['tier-generation', 'generation', '8'],
    ['held objects', `${ID}/0`, '[{"belowEpoch":1000000,"aboveVersion":3}]'],
    ['restore', 'attempt', ID],
    ['restore', 'source', '{"point":"p","isLoaded":false}'],
    ['restore', `topic ${ID}`, '{"point":"p","topic":"t"}'],
    [`log start ${ID} 0`, 'offset', '42'],
  ] as const
).map(([resource, name, value]) => configRecord({ kind: 'broker', name: resource }, name, value))

function imageOf(...entries: readonly (readonly MetadataRecord[])[]): FollowedImage {
  const image = createImage()
  for (const records of entries) image.apply(image.index + 1, encodeBatch(records))
  return image
}

function setLevel(cluster: Harness, level: number, upgradeType = 1): string | null {
  const updates = [{ name: METADATA_LEVEL_FEATURE, level, upgradeType }]
  return cluster.ask({ kind: 'updateFeatures', updates, controllerLevels: new Map(), validateOnly: false }).message
}

describe('state that Millrace 0.1 stores as settings', () => {
  test('keeps that form in snapshots until the finalization', () => {
    const image = imageOf([TOPIC, ...SETTINGS])
    expect(image.configured('broker').size).toBe(0)
    const begunBefore = image.snapshotParts(1)
    image.apply(2, encodeBatch([FINALIZATION]))
    expect(decodeBatch(Buffer.concat([...begunBefore]))).toEqual([TOPIC, ...SETTINGS])
  })

  test('is converted by the one record of the finalization, and loses nothing', () => {
    const records = decodeBatch(imageOf([TOPIC, ...SETTINGS], [FINALIZATION]).snapshot())
    expect(records.map(({ name }) => name)).toEqual(['finalizedLevel', 'topic', ...OLD_TABLES, 'logStart'])
    expect(records.slice(2).map(settingForm)).toEqual(SETTINGS)
    expect(imageOf(records).deletedEnd(ID, 0)).toBe(42)
  })

  test('does not change under a snapshot or a controller that began before', () => {
    const remove = (user: string): MetadataRecord => rowRecord('removedUser', user, {})
    const image = imageOf([remove('a')])
    const snapshot = image.snapshotParts()
    image.apply(2, encodeBatch([remove('b')]))
    const machine = createControllerMachine({ random: new Harness().random, properties: new Map() }, image)
    image.apply(3, encodeBatch([remove('c')]))
    expect(decodeBatch(Buffer.concat([...snapshot]))).toHaveLength(1)
    expect([...machine.image.table('removedUser').keys()]).toEqual(['a', 'b'])
  })

  test('is never confused with a real setting', () => {
    const real = [
      configRecord({ kind: 'topic', name: 'balancer' }, 'rate', '1'),
      configRecord({ kind: 'broker', name: '' }, 'balancer:rate', '1'),
    ]
    expect(real.map(typedForm)).toEqual(real)
  })

  test('is written at the level of the cluster, in whichever form a restore brings it', () => {
    const cluster = new Harness()
    const restore = (records: readonly MetadataRecord[]): readonly MetadataRecord[] => {
      cluster.ask({ kind: 'restoreMetadata', attempt: ID, step: 'topic', records, topics: [] })
      return cluster.records
    }
    cluster.commit([TOPIC])
    expect(restore(SETTINGS.map(typedForm))).toEqual(SETTINGS)
    setLevel(cluster, NEWEST_LEVEL)
    expect(restore(SETTINGS).map(({ name }) => levelOfRecord(name))).toEqual(SETTINGS.map(() => 9))
  })
})

describe('the metadata level', () => {
  test('rises once for each release, and never falls', () => {
    const cluster = new Harness()
    expect(setLevel(cluster, 5)).toContain('can only be raised to 9')
    expect(setLevel(cluster, 12)).toContain('supports the levels 1 to 11')
    expect([setLevel(cluster, 9), metadataLevel(cluster.committed)]).toEqual([null, 9])
    expect([setLevel(cluster, 11), cluster.records]).toEqual([null, [FINALIZATION]])
    expect([setLevel(cluster, 11), cluster.records]).toEqual([null, []])
    for (const upgradeType of [1, 2, 3]) expect(setLevel(cluster, 1, upgradeType)).toContain('cannot be lowered')
  })

  test('is not copied by a restore', () => {
    const lost = imageOf([FINALIZATION, TOPIC, ...SETTINGS])
    const restored = imageOf([...restoredClusterRecords(lost, createImage(), { nowMs: 0, laterOwners: 1 })])
    expect([metadataLevel(restored), [...restored.table('removedUser').keys()]]).toEqual([1, ['team:alice']])
  })

  test('of a later release stops this one with an explanation', () => {
    expect(() => imageOf([{ name: 'finalizedLevel', value: { level: 12 } }])).toThrow(
      'the cluster is at metadata level 12, and the node supports only level 11: upgrade it',
    )
  })

  test.each<[string, readonly MetadataRecord[], boolean]>([
    ['may come from a release without split decisions', [], false],
    ['was created by a release with restore points', SETTINGS.slice(0, 1), true],
    ['has a bucket', [{ name: 'tierOwner', value: { owner: ID, location: 's3://a', claim: null } }], true],
    ['is finalized', [FINALIZATION], true],
  ])('never rules out a rollback on its own in a large cluster that %s', (_, records, splits) => {
    using _limits = overrideLimits({ undividedPartitions: 1 })
    const cluster = new Harness().start(1)
    cluster.commit([rowRecord('backupDefault', '', null), ...records])
    const topics = [{ name: 't', partitions: 2, replicationFactor: 1, assignments: [], configs: [] }]
    cluster.ask({ kind: 'createTopics', validateOnly: false, topics })
    const step = cluster.machine.decide({ kind: 'balanceLeaders' }, { hasOlderNodes: false }).next()
    cluster.commit(step.done === true ? step.value.records : step.value)
    expect(hasSplitDecisions(cluster.committed)).toBe(splits)
  })
})

test('the name of a cluster raises no level, and is not copied by a restore', () => {
  const cluster = { kind: 'broker', name: '' } as const
  const lost = imageOf(['cluster.name', 'log.retention.ms'].map((name) => configRecord(cluster, name, '1')))
  const restored = imageOf([...restoredClusterRecords(lost, createImage(), { nowMs: 0, laterOwners: 1 })])
  expect(metadataLevel(lost)).toBe(1)
  expect([...restored.configs(cluster).keys()].sort()).toEqual(['log.retention.ms', 'producer.id.first'])
})

import { RESTORE_GAP, RESTORE_OFFSET_GAP } from '@millrace/base'
import { createImage, encodeBatch, type MetadataRecord, NO_TIER_HEAD, topicSourceRecord } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import type { SurvivorLog } from '../src/recover/log-survey.ts'
import { type Planning, planRecovery } from '../src/recover/recovery-plan.ts'
import { findAllTopics } from '../src/recover/survivor-metadata.ts'

const [topicId, otherId, directoryId] = ['A', 'B', 'C'].map((letter) => `${letter.repeat(21)}A`) as [
  string,
  string,
  string,
]
const NONE: never[] = []

/** Metadata in which node 3 has a replica of orders-0. */
function imageWith(isr: number[], ...more: MetadataRecord[]) {
  const image = createImage()
  const disks = { directories: [directoryId], offlineDirectories: NONE, fullDirectories: NONE, generations: NONE }
  const process = { incarnationId: otherId, epoch: -1, fenced: false, shuttingDown: false, protocolVersion: 12 }
  const broker = { brokerId: 3, rack: null, endpoints: NONE, flushMode: 0, outdated: NONE, ...disks, ...process }
  const lists = { elr: NONE, lastKnownElr: NONE, addingReplicas: NONE, removingReplicas: NONE, keptEpochs: NONE }
  const epochs = { leaderEpoch: 4, partitionEpoch: 0, lastNonIsrElectionEpoch: 0, lostFromEpoch: 0, lostToEpoch: 0 }
  const replicas = { replicas: [1, 3], directories: [otherId, directoryId], isr, leader: 1, leaderRecovery: 0 }
  const partition = { topicId, partition: 0, staleLeaderEpoch: 0, uncompared: NONE, rebuilding: NONE }
  const records: MetadataRecord[] = [
    { name: 'registerBroker', value: broker },
    { name: 'topic', value: { topicId, name: 'orders' } },
    { name: 'partition', value: { ...partition, ...lists, ...epochs, ...replicas } },
  ]
  image.apply(1, encodeBatch([...records, ...more]))
  return image
}

function logOf(changes: object = {}): SurvivorLog {
  const log = { topic: 'orders', topicId, partition: 0, incarnation: 0, logStart: 0, endOffset: 10, lastEpoch: 4 }
  return { ...log, directoryId, epochEnd: () => null, isWhole: true, repair: null, damage: [], ...changes }
}

function plan(changes: Partial<Planning> = {}, deleted: string[] = []) {
  const survivor = { nodeId: 3, logDirs: [{ path: '/data', directoryId }] }
  const planning = {
    survivor,
    image: imageWith([1, 3]),
    logs: [logOf()],
    outdated: [],
    uploads: null,
    point: null,
    gaps: 1,
    ...changes,
  }
  const facts = { image: planning.image, deleted: new Set(deleted), properties: new Map() }
  return planRecovery(findAllTopics(facts, planning.logs, []), planning)
}

const pointAt = (endOffset: number) => ({ takenMs: 0, logs: [{ topicId, partition: 0, endOffset }] }) as never

describe('the plan of a recovery', () => {
  it('keeps an in-sync log, and skips offsets and leader epochs', () => {
    expect(plan({ point: pointAt(10) })).toMatchObject({
      partitions: [{ state: 'in-sync', endOffset: 10 }],
      changes: [{ restartAt: null, endOffset: 10 + RESTORE_OFFSET_GAP, leaderEpoch: 4 + RESTORE_GAP }],
      topics: [{ partitions: [{ replicas: [1, 3] }] }],
      damage: [],
    })
  })

  it('calls a log behind if it has left the ISR, or is still being restored', () => {
    const loading = imageWith([1, 3], topicSourceRecord(topicId, { point: 'key', topic: 'orders' }))
    expect(plan({ image: imageWith([1]) })).toMatchObject({ partitions: [{ state: 'behind' }], damage: [] })
    expect(plan({ image: loading, point: pointAt(50) })).toMatchObject({
      partitions: [{ state: 'behind' }],
      changes: [{ endOffset: 10 }],
      damage: [],
    })
  })

  it('reports the records that only the restore point has, and skips their offsets', () => {
    const far = 3 * RESTORE_OFFSET_GAP
    expect(plan({ point: pointAt(11) })).toMatchObject({
      partitions: [{ state: 'behind' }],
      damage: [expect.stringMatching(/orders-0: the restore point .* up to offset 10/)],
    })
    expect(plan({ logs: [], point: pointAt(far) })).toMatchObject({
      partitions: [{ state: 'no-copy' }],
      changes: [{ restartAt: 0, endOffset: far + RESTORE_OFFSET_GAP }],
    })
  })

  it('starts a tiered log at its local records if there is no bucket', () => {
    const head = { ...NO_TIER_HEAD, topicId, partition: 0, version: 2, manifest: 'name', endOffset: 8, lastEpoch: 4 }
    const image = imageWith([1, 3], { name: 'tierHead', value: head })
    expect(plan({ image, logs: [logOf({ logStart: 6 })] })).toMatchObject({
      changes: [{ restartAt: null }],
      topics: [{ records: [{ name: 'tierHead', value: { manifest: null, startOffset: 6 } }] }],
      damage: ['orders-0: the records below offset 6 are only in the bucket'],
    })
  })

  it('prefers the topic on the disk to another of its name, unless it was deleted', () => {
    const logs = [logOf({ topicId: otherId })]
    expect(plan({ logs })).toMatchObject({ topics: [{ topicId: otherId }], partitions: [{ endOffset: 10 }] })
    expect(plan({ logs }, [otherId])).toMatchObject({ topics: [{ topicId }], partitions: [{ state: 'no-copy' }] })
  })
})

describe('a survivor with damage', () => {
  it('reports unreadable batches, and repairs the log instead of dropping it', () => {
    const repair = { dir: '/data/orders-0', endOffset: 10 }
    const log = logOf({ isWhole: false, repair, damage: ['the offsets 3 to 4 are unreadable'] })
    const { damage, partitions, changes } = plan({ logs: [log] })
    expect(damage).toEqual(['orders-0: the offsets 3 to 4 are unreadable'])
    expect(partitions).toMatchObject([{ state: 'behind', endOffset: 10 }])
    expect(changes).toMatchObject([{ repair, restartAt: null }])
  })

  it('does not call an older copy of a directory in sync', () => {
    const { damage, partitions } = plan({ outdated: [directoryId] })
    expect(damage).toEqual(['the log directory /data was restored from an older copy'])
    expect(partitions).toMatchObject([{ state: 'behind' }])
  })
})

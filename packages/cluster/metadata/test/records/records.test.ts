import { describe, expect, test } from 'vitest'
import { decodeBatch, encodeBatch } from '../../src/index.ts'
import type { MetadataRecord } from '../../src/index.ts'
import { UNCHANGED } from '../unchanged.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAABQ'
const directoryId = 'AAAAAAAAAAAAAAAAAAAABg'

/**
 * The pinned encoding of every record type. Existing clusters have these bytes in their logs and snapshots, so they
 * must never change. For a new record version, add its bytes and keep the old ones.
 */
const PINNED: readonly [MetadataRecord, string][] = [
  [{ name: 'cluster', value: { clusterId: 'Mk' } }, '0100034d6b00'],
  [{ name: 'topic', value: { topicId, name: 't' } }, '020000000000000000000000000000000005027400'],
  [
    {
      name: 'partition',
      value: {
        topicId,
        partition: 2,
        replicas: [1, 2],
        directories: [directoryId, directoryId],
        isr: [1],
        leader: 1,
        leaderEpoch: 3,
        partitionEpoch: 4,
        leaderRecovery: 0,
        elr: [2],
        lastKnownElr: [],
        addingReplicas: [],
        removingReplicas: [],
        lastNonIsrElectionEpoch: 0,
        lostFromEpoch: 0,
        lostToEpoch: 0,
        keptEpochs: [],
        staleLeaderEpoch: 0,
        uncompared: [],
        rebuilding: [],
      },
    },
    '030000000000000000000000000000000005000000020300000001000000020300000000000000000000000000000006000000000000000000000000000000060200000001000000010000000300000004000100050200000002',
  ],
  [
    {
      name: 'partitionChange',
      value: {
        topicId,
        partition: 2,
        leader: -1,
        leaderEpoch: 4,
        partitionEpoch: 5,
        leaderRecovery: 1,
        ...UNCHANGED,
        isr: [],
        elr: [1],
      },
    },
    '04000000000000000000000000000000000500000002ffffffff0000000400000005010200010101050200000001',
  ],
  [
    {
      name: 'partitionChange',
      value: {
        topicId,
        partition: 2,
        leader: 1,
        leaderEpoch: 4,
        partitionEpoch: 5,
        leaderRecovery: 0,
        ...UNCHANGED,
        lastNonIsrElectionEpoch: 4,
        lostFromEpoch: 2,
        lostToEpoch: 4,
        keptEpochs: [{ from: 2, to: 3 }],
        staleLeaderEpoch: 4,
        uncompared: [2],
        rebuilding: [3],
      },
    },
    '0400000000000000000000000000000000050000000200000001000000040000000500070704000000040804000000020904000000040a0a020000000200000003000b04000000040c0502000000020d050200000003',
  ],
  [{ name: 'removeTopic', value: { topicId } }, '05000000000000000000000000000000000500'],
  [
    {
      name: 'registerBroker',
      value: {
        brokerId: 7,
        incarnationId: topicId,
        rack: null,
        endpoints: [{ name: 'PEER', host: 'h', port: 9, securityProtocol: 'PLAINTEXT' }],
        directories: [directoryId],
        flushMode: 1,
        protocolVersion: 1,
        fenced: true,
        shuttingDown: false,
        epoch: -1,
        offlineDirectories: [],
        generations: [],
        outdated: [],
        fullDirectories: [],
      },
    },
    '06000000000700000000000000000000000000000005000205504545520268000000090a504c41494e544558540002000000000000000000000000000000060100000001010000',
  ],
  [
    {
      name: 'brokerChange',
      value: {
        brokerId: 7,
        brokerEpoch: 9,
        fenced: 0,
        shuttingDown: -1,
        directories: null,
        offlineDirectories: null,
        generations: null,
        fullDirectories: null,
      },
    },
    '070000000007000000000000000901000100',
  ],
  [
    {
      name: 'brokerChange',
      value: {
        brokerId: 7,
        brokerEpoch: 9,
        fenced: -1,
        shuttingDown: -1,
        directories: null,
        offlineDirectories: [{ directoryId, path: '/b' }],
        generations: null,
        fullDirectories: null,
      },
    },
    '07000000000700000000000000090103150200000000000000000000000000000006032f6200',
  ],
  [
    {
      name: 'brokerChange',
      value: {
        brokerId: 7,
        brokerEpoch: 9,
        fenced: -1,
        shuttingDown: -1,
        directories: null,
        offlineDirectories: null,
        generations: [{ directoryId, generation: 258 }],
        fullDirectories: null,
      },
    },
    '070000000007000000000000000901041a0200000000000000000000000000000006000000000000010200',
  ],
  [
    {
      name: 'brokerChange',
      value: {
        brokerId: 7,
        brokerEpoch: 9,
        fenced: -1,
        shuttingDown: -1,
        directories: null,
        offlineDirectories: null,
        generations: null,
        fullDirectories: [directoryId],
      },
    },
    '07000000000700000000000000090105110200000000000000000000000000000006',
  ],
  [{ name: 'unregisterBroker', value: { brokerId: 7, brokerEpoch: 9 } }, '080000000007000000000000000900'],
  [{ name: 'config', value: { resourceKind: 2, resourceName: 't', name: 'a', value: null } }, '090002027402610000'],
  [
    { name: 'featureLevel', value: { name: 'metadata.version', level: 1 } },
    '0a00116d657461646174612e76657273696f6e000100',
  ],
  [
    { name: 'producerIds', value: { brokerId: 7, brokerEpoch: 9, nextProducerId: 1000 } },
    '0b0000000007000000000000000900000000000003e800',
  ],
  [{ name: 'noOp', value: {} }, '0c0000'],
  [
    {
      name: 'acl',
      value: {
        removed: false,
        resourceType: 2,
        resourceName: 't',
        pattern: 4,
        principal: 'User:a',
        host: '*',
        operation: 3,
        permission: 2,
      },
    },
    '0d00000202740407557365723a61022a030200',
  ],
  [
    {
      name: 'scramCredential',
      value: {
        removed: true,
        user: 'a',
        mechanism: 2,
        iterations: 4096,
        salt: new Uint8Array([1, 2]),
        storedKey: new Uint8Array([3]),
        serverKey: new Uint8Array([4]),
      },
    },
    '0e0001026102000010000301020203020400',
  ],
  [
    {
      name: 'clientQuota',
      value: {
        removed: false,
        entity: [
          { entityType: 'user', entityName: null },
          { entityType: 'client-id', entityName: 'c' },
        ],
        limit: 'l',
        value: 1.5,
      },
    },
    '0f000003057573657200000a636c69656e742d6964026300026c3ff800000000000000',
  ],
  [
    {
      name: 'brokersLeave',
      value: {
        brokers: [1, 2],
        minIsr: 2,
        brokerId: 1,
        topicId: 'AAAAAAAAAAAAAAAAAAAAAQ',
        partition: 3,
        count: 9,
        except: [4],
      },
    },
    '10000300000001000000020000000200000001000000000000000000000000000000010000000300000009020000000400',
  ],
]

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

describe('the bytes of a record', () => {
  test.each(PINNED)('do not change: %j', (record, bytes) => {
    expect(hex(encodeBatch([record]))).toBe(`0101${bytes}`)
    expect(decodeBatch(Buffer.from(`0101${bytes}`, 'hex'))).toEqual([record])
  })

  test('are listed for every kind of record', () => {
    expect(new Set(PINNED.map(([{ name }]) => name)).size).toBe(16)
  })

  test('follow the format and the number of records in a batch', () => {
    const records = PINNED.map(([record]) => record)
    expect(hex(encodeBatch(records))).toBe(`0114${PINNED.map(([, bytes]) => bytes).join('')}`)
    expect(decodeBatch(encodeBatch(records))).toEqual(records)
    expect(hex(encodeBatch([]))).toBe('0100')
  })
})

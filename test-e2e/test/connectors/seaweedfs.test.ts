import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import {
  CreateBucketCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
} from '@aws-sdk/client-s3'
import { openObjectStore } from '@millrace/runtime'
import { objectStoreContract, untilReal } from '@millrace/runtime/contract'
import { createTestCluster } from '@millrace/testing'
import { Bucket } from '@millrace/tiering'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { CAN_INSTALL } from '../../src/harness/every-column/installed-server.ts'
import { type SeaweedFs, SEAWEEDFS_KEYS, startSeaweedFs } from '../../src/harness/seaweedfs.ts'
import { until } from '../../../packages/node/testing/test/eventually.ts'

describe.skipIf(!CAN_INSTALL)('SeaweedFS', () => {
  let server: SeaweedFs
  const url = (path: string): string => `s3://${path}?endpoint=${server.endpoint}&region=us-east-1`
  const startCluster = (path: string) =>
    createTestCluster({
      properties: {
        'remote.log.storage.url': url(path),
        'remote.log.owner.lease.ms': '2000',
        'remote.log.manager.task.interval.ms': '100',
        'remote.log.sweep.interval.ms': '1000',
        'backup.interval.ms': '500',
        'backup.retention.ms': '0',
        'remote.log.roll.ms': '100',
        'remote.log.request.timeout.ms': '5000',
      },
    })

  beforeAll(async () => {
    server = await startSeaweedFs()
    for (const name of ['plain', 'versioned']) await server.client.send(new CreateBucketCommand({ Bucket: name }))
    await server.client.send(
      new PutBucketVersioningCommand({ Bucket: 'versioned', VersioningConfiguration: { Status: 'Enabled' } }),
    )
  }, 300_000)
  beforeEach(() => {
    vi.stubEnv('AWS_PROFILE', undefined)
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
    vi.stubEnv('AWS_ACCESS_KEY_ID', SEAWEEDFS_KEYS.accessKeyId)
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', SEAWEEDFS_KEYS.secretAccessKey)
  })
  afterAll(() => server?.[Symbol.asyncDispose]())

  const contract = objectStoreContract(async () => {
    const store = openObjectStore(url(`plain/${randomUUID()}`))
    return {
      store,
      keepsEmptyPrefixes: true,
      until: (condition, what) => untilReal(condition, what, 30_000),
      end: async () => store.close(),
    }
  })
  test.for(contract)('$name', async ({ run }) => {
    await expect(run()).resolves.toBeUndefined()
  })

  test('an object of several parts is read back', async () => {
    await using cluster = await startCluster('plain/parts')
    const { broker } = cluster.node(1)
    assert(broker?.tiering)
    const bucket = new Bucket(broker.tiering.unguardedStore, broker.context.world)
    const bytes = randomBytes(9 * 2 ** 20)
    await bucket.upload('large', [bytes].values())
    expect(bytes.equals(await bucket.get('large'))).toBe(true)
  })

  test.each(['plain', 'versioned'])('a topic is tiered, read and deleted in a %s bucket', async (name) => {
    await using cluster = await startCluster(`${name}/site`)
    const { admin } = cluster.client
    const configs = { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }
    await admin.createTopic({ name: 'orders', partitions: 1, configs })
    const localStart = () => admin.partitionOffsets([{ topic: 'orders', partition: 0 }], 'earliest-local')
    for (const [at, value] of ['a', 'b', 'c'].entries()) {
      await cluster.send('orders', [{ value }])
      await until(async () => (await localStart())[0] === at + 1)
    }
    expect((await cluster.records('orders')).map(({ value }) => value)).toEqual(['a', 'b', 'c'])
    await admin.deleteTopic('orders')
    await until(() => cluster.node(1).broker?.context.image.purgedTieredTopics.size === 1)
    const topics = await server.client.send(new ListObjectsV2Command({ Bucket: name, Prefix: 'site/topics/' }))
    expect(topics.Contents ?? []).toEqual([])
  })

  test('heartbeats leave no delete markers in a versioned bucket', async () => {
    await using _ = await startCluster('versioned/heartbeats')
    const versions = () =>
      server.client.send(new ListObjectVersionsCommand({ Bucket: 'versioned', Prefix: 'heartbeats/owners/' }))
    await until(async () => ((await versions()).Versions?.length ?? 0) >= 4)
    expect((await versions()).DeleteMarkers ?? []).toEqual([])
  })
})

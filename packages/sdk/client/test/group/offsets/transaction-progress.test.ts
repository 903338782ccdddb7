import { Readable } from 'node:stream'
import { encodeBatch } from '@millrace/records'
import { expect, test } from 'vitest'
import { json } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

test.each([
  [['not JSON'], 'commits'],
  [['1', 'not JSON'], 'aborts'],
  [['not JSON', '1'], 'aborts'],
])('after a partition with the uncommitted values %j has moved, the next transaction %s', async (values, outcome) => {
  await using cluster = await FakeCluster.with('orders')
  cluster.append(
    'orders',
    0,
    encodeBatch(values.map((value) => ({ timestamp: 7, key: null, value: Buffer.from(value) }))),
  )
  const group = ScriptedGroup.on(cluster)
  const client = cluster.client()
  const decoding = { value: json(), onUndecodable: () => undefined }
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], commit: 'manual', ...decoding })
  Readable.from(consumer).resume()
  await expect.poll(() => client.metrics().recordsHandled).toBe(values.length)
  group.assign([])
  await expect.poll(() => consumer.assignment).toEqual([])
  const commit = async () => consumer.progress.offsets()
  expect(
    await commit().then(
      () => 'commits',
      () => 'aborts',
    ),
  ).toBe(outcome)
})

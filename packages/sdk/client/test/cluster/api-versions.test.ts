import { ApiVersionsApi, type ApiVersionsResponse, FetchApi, MetadataApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import { versions } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'

async function startOldBroker(key: number, maxVersion: number): Promise<FakeCluster> {
  const cluster = await FakeCluster.with('orders')
  const all = versions(new Map()) as ApiVersionsResponse
  const apiKeys = all.apiKeys.map((entry) => (entry.apiKey === key ? { ...entry, maxVersion } : entry))
  cluster.script(ApiVersionsApi, () => ({ ...all, apiKeys }), Infinity)
  return cluster
}

it.each([4, 11])('a consumer reads batches with leader epochs through Fetch v%i', async (version) => {
  await using cluster = await startOldBroker(FetchApi.key, version)
  cluster.write('orders', 0, 'a', 'b')
  for (const batch of cluster.partition('orders', 0).batches) batch.writeInt32BE(0, 12)
  const consumer = cluster
    .client({ rack: 'a' })
    .consumer({ assign: [{ topic: 'orders' }], until: 'end', maxPartitionBytes: 1 })
  const offsets: number[] = []
  for await (const { offset } of consumer) offsets.push(offset)
  expect(offsets).toEqual([0, 1])
})

it("a request that the broker's version cannot express names the field", async () => {
  await using cluster = await startOldBroker(MetadataApi.key, 3)
  await expect(cluster.client().admin.describeTopic('orders')).rejects.toMatchObject({
    codeName: 'UNSUPPORTED_VERSION',
    message: expect.stringContaining('only version 3, which lacks allowAutoTopicCreation') as string,
  })
})

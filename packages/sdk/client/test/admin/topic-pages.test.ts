import { ApiVersionsApi, type ApiVersionsResponse, DescribeTopicPartitionsApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import type { Client } from '../../src/index.ts'
import { versions } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'

const ID = 'AAAAAAAAAAAAAAAAAAAAAQ'
const OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAg'

function topic(name: string, partitions: readonly number[], topicId = ID) {
  return {
    errorCode: 0,
    name,
    topicId,
    isInternal: false,
    partitions: partitions.map((partitionIndex) => ({
      errorCode: 0,
      partitionIndex,
      leaderId: 1,
      leaderEpoch: 0,
      replicaNodes: [1],
      isrNodes: [1],
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
      offlineReplicas: [],
    })),
    topicAuthorizedOperations: -2147483648,
  }
}

/** Formats each page of the topic listing as its topics and their partition counts. */
async function pagesOf(client: Client): Promise<readonly string[]> {
  const pages: string[] = []
  for await (const page of client.admin.topicPages())
    pages.push(page.map(({ name, partitions }) => `${name} ${partitions.length}`).join(', '))
  return pages
}

function answer(cluster: FakeCluster, topics: readonly ReturnType<typeof topic>[], next: [string, number] | null) {
  const nextCursor = next === null ? null : { topicName: next[0], partitionIndex: next[1] }
  cluster.script(DescribeTopicPartitionsApi, () => ({ throttleTimeMs: 0, topics: [...topics], nextCursor }))
}

it('lists a topic completely even if it spans two pages', async () => {
  await using cluster = await FakeCluster.start()
  answer(cluster, [topic('a', [0]), topic('b', [0, 1])], ['b', 2])
  answer(cluster, [topic('b', [2, 3])], ['b', 4])
  answer(cluster, [topic('b', [4]), topic('c', [0])], ['d', 0])
  answer(cluster, [topic('d', [0])], null)
  expect(await pagesOf(cluster.client())).toEqual(['a 1', 'b 5, c 1', 'd 1'])
})

it('leaves out a topic that was replaced between two pages', async () => {
  await using cluster = await FakeCluster.start()
  answer(cluster, [topic('a', [0]), topic('b', [0, 1])], ['b', 2])
  answer(cluster, [topic('b', [2, 3], OTHER_ID), topic('c', [0])], null)
  expect(await pagesOf(cluster.client())).toEqual(['a 1', 'c 1'])
})

it('omits a replaced topic even if it spans several pages', async () => {
  await using cluster = await FakeCluster.start()
  answer(cluster, [topic('b', [0, 1])], ['b', 2])
  answer(cluster, [topic('b', [2, 3], OTHER_ID)], ['b', 4])
  answer(cluster, [topic('b', [4], OTHER_ID), topic('c', [0])], null)
  expect(await pagesOf(cluster.client())).toEqual(['c 1'])
})

it('asks an older broker for all topics at once', async () => {
  await using cluster = await FakeCluster.start()
  const newest = versions(new Map()) as ApiVersionsResponse
  const apiKeys = newest.apiKeys.filter(({ apiKey }) => apiKey !== DescribeTopicPartitionsApi.key)
  cluster.script(ApiVersionsApi, () => ({ ...newest, apiKeys }), Number.POSITIVE_INFINITY)
  for (const name of ['b', 'a']) cluster.topic(name, 2)
  expect(await pagesOf(cluster.client())).toEqual(['a 2, b 2'])
})

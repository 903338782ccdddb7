import { ProduceApi, type ProduceRequest } from '@millrace/protocol'
import type { Producer, SentRecord } from '../src/index.ts'
import type { FakeCluster } from './fake-cluster.ts'

export function numbered(count: number, from = 0): string[] {
  return Array.from({ length: count }, (_, at) => `r${from + at}`)
}

export function sendNumbered(producer: Producer, count: number, from = 0): Promise<SentRecord[]> {
  return Promise.all(numbered(count, from).map((value) => producer.send({ topic: 'orders', partition: 0, value })))
}

/** The batches of all Produce requests, in the order of their arrival. */
export function batchesSeen(cluster: FakeCluster): Buffer[] {
  return cluster.seen
    .filter(({ api }) => api === ProduceApi.name)
    .flatMap(({ request }) => (request as ProduceRequest).topicData.flatMap(({ partitionData }) => partitionData))
    .map(({ records }) => Buffer.from(records ?? []))
}

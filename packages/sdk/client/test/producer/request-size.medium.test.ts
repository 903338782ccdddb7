import { encodeRequest, ProduceApi, type ProduceRequest } from '@millrace/protocol'
import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'

it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
  'no request exceeds maxRequestBytes with incompressible records and %s, and partitions take turns',
  async (compression) => {
    const topic = 't'.repeat(249)
    await using cluster = await FakeCluster.with(topic, 8)
    const records = Array.from({ length: 200 }, (_, at) => ({
      topic,
      partition: at % 8,
      value: createHash('shake128', { outputLength: 1 + ((at * 7_919) % 3_000) })
        .update(`${at}`)
        .digest(),
    }))
    const sent = await cluster.client({ maxRequestBytes: 5_000 }).producer({ compression }).sendAll(records)
    expect(sent.map(({ offset }) => offset)).toEqual(records.map((_, at) => Math.floor(at / 8)))
    const requests = cluster.seen.flatMap(({ api, request }) => (api === 'Produce' ? [request as ProduceRequest] : []))
    const sizes = requests.map((request) => Buffer.concat(encodeRequest(ProduceApi, 7, 0, 'millrace', request)).length)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(5_000)
    const early = requests.slice(0, 8).flatMap(({ topicData }) => topicData[0]?.partitionData.map(({ index }) => index))
    expect(new Set(early).size).toBe(8)
  },
)

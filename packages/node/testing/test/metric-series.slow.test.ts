import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { ZERO_UUID } from '@millrace/base'
import { encodeRequest, ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { expect, it, onTestFinished } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { parseExposition, type Sample } from './exposition.ts'

const POLL = { timeout: 120_000, interval: 1_000 }

async function scrape({ http }: TestCluster): Promise<readonly Sample[]> {
  return parseExposition(await (await fetch(`${http[0]}/metrics`)).text())
}

it('10,000 clients that write and are rejected leave a bounded number of series', async () => {
  const topics = { a: { partitions: 1 }, b: { partitions: 1 }, c: { partitions: 1 } }
  await using cluster = await createTestCluster({ http: true, topics })
  const socket = connect(Number(cluster.bootstrap[0]?.split(':')[1]), '127.0.0.1').resume()
  onTestFinished(() => void socket.destroy())
  const records = encodeBatch([{ timestamp: Date.now(), key: null, value: Buffer.from('x') }])
  for (let id = 0; id < 10_000; id++) {
    // Include an invalid topic name, which the broker rejects immediately.
    const names = [...Object.keys(topics), `invalid ${id}`]
    const topicData = names.map((name) => ({ name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }))
    const request = { transactionalId: null, acks: -1, timeoutMs: POLL.timeout, topicData }
    socket.write(Buffer.concat(encodeRequest(ProduceApi, 9, id, `client-${id}`, request)))
  }
  const all = {
    name: 'millrace_request_duration_seconds_bucket',
    labels: { api: 'Produce', le: '+Inf' },
    value: 10_000,
  }
  await expect.poll(() => scrape(cluster), POLL).toContainEqual(all)
  const samples = await scrape(cluster)
  expect(samples).toContainEqual({ name: 'millrace_broker_refused_appends_total', labels: {}, value: 10_000 })
  expect(samples.length).toBeLessThan(4_000)
})

it('released metrics keep their names and labels', async () => {
  await using cluster = await createTestCluster({
    http: true,
    tieredStorage: true,
    topics: { t: { configs: { 'remote.storage.enable': 'true' } } },
  })
  await cluster.send('t', [{ value: 'a' }])
  for await (const _ of cluster.client.consumer({ group: 'g', topics: ['t'], from: 'earliest' })) break
  await cluster.client.admin.groups.alterOffsets('idle', [{ topic: 't', partition: 0, offset: 0 }])
  const released = readFileSync(new URL('released-metrics.txt', import.meta.url), 'utf8')
    .trim()
    .split('\n')
  const missing = async (): Promise<readonly string[]> => {
    const present = new Set((await scrape(cluster)).map(({ name, labels }) => [name, ...Object.keys(labels)].join(' ')))
    return released.filter((line) => !present.has(line))
  }
  await expect.poll(missing, POLL).toEqual([])
})

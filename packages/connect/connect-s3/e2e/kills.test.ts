// Kills workers in the middle of uploads, then checks that every record is in exactly one object.
import type { ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import { HAS_SERVERS } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { endSessions } from '../../connect/e2e/sessions.ts'
import { configure, startCluster, startWorkerProcess, type WorkerProcess } from '../../connect/test/workers.ts'
import { TestBucket } from './bucket.ts'

const PARTITIONS = 2
/** The number of records per object. */
const FLUSH_SIZE = 90
/**
 * How many records each partition gets before each kill. The counts are chosen so that every kill hits an unfinished
 * object that is large enough to have started a multipart upload.
 */
const ROUNDS = [60, 90, 15]
const REST = 2 * FLUSH_SIZE - 165
const TEXT = 'x'.repeat(100_000)

let cluster: TestCluster
let bucket: TestBucket
const children = new Set<ChildProcess>()
beforeAll(async () => {
  if (!HAS_SERVERS) return
  cluster = await startCluster()
  bucket = await TestBucket.start()
})
afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  await cluster?.close()
  await bucket?.[Symbol.asyncDispose]()
})

function startWorker(): Promise<WorkerProcess> {
  const properties = {
    'group.id': 'workers',
    'session.timeout.ms': '15000',
    'memory.bytes': String(64 << 20),
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false',
    'plugin.path': join(import.meta.dirname, '../src/index.ts'),
  }
  return startWorkerProcess(cluster, properties, (child) => children.add(child))
}

/** Counts how many times each record appears in the bucket. */
async function countsById(): Promise<ReadonlyMap<number, number>> {
  const counts = new Map<number, number>()
  for (const lines of (await bucket.lines()).values())
    for (const line of lines) {
      const { id } = JSON.parse(line) as { readonly id: number }
      counts.set(id, (counts.get(id) ?? 0) + 1)
    }
  return counts
}

describe.skipIf(!HAS_SERVERS)('the S3 sink in a worker', () => {
  it('has every record in one object although it was killed in the middle of uploads', async () => {
    await cluster.client.admin.createTopic({ name: 'events', partitions: PARTITIONS })
    const producer = cluster.client.producer()
    let sent = 0
    const send = (count: number): Promise<unknown> =>
      producer.sendAll(
        Array.from({ length: count }, () => {
          const id = sent++
          return { topic: 'events', partition: id % PARTITIONS, value: JSON.stringify({ id, text: TEXT }) }
        }),
      )
    let worker = await startWorker()
    const config = {
      ...bucket.config,
      'connector.class': 'io.confluent.connect.s3.S3SinkConnector',
      topics: 'events',
      'format.class': 'io.confluent.connect.s3.format.json.JsonFormat',
      'flush.size': String(FLUSH_SIZE),
      's3.part.size': String(5 << 20),
    }
    await configure(worker, 'lake', config)
    const known = new Set<string>()
    for (const records of ROUNDS) {
      await send(PARTITIONS * records)
      await expect.poll(async () => (await bucket.uploadIds()).some((id) => !known.has(id))).toBe(true)
      for (const id of await bucket.uploadIds()) known.add(id)
      await worker.kill()
      await endSessions(cluster)
      worker = await startWorker()
    }
    await send(PARTITIONS * REST)
    await expect.poll(async () => (await bucket.keys()).length).toBeGreaterThanOrEqual(sent / FLUSH_SIZE)
    const counts = await countsById()
    expect(counts.size).toBe(sent)
    expect([...counts.values()].filter((count) => count !== 1)).toEqual([])
    await expect.poll(() => bucket.uploadIds()).toEqual([])
    await worker.kill()
  })
})

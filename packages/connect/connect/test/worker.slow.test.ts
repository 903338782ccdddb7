import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type TestCluster, text } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { SinkConnector, SourceConnector, SourceTask } from '../src/connector.ts'
import type { SinkRecord, SourceRecord } from '../src/record.ts'
import type { Worker } from '../src/worker/worker.ts'
import { ask, create, startCluster, startTestWorker, statesOf } from './workers.ts'

let cluster: TestCluster
const directory = mkdtempSync(join(tmpdir(), 'connect-'))
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { 'c-lines': {}, 'd-json': {} } })
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

function linesOf(path: string): readonly string[] {
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
}

describe('a worker', () => {
  it('moves lines from a file through a topic to another file, and resumes there after a restart', async () => {
    const [from, to] = [join(directory, 'a.in'), join(directory, 'a.out')]
    writeFileSync(from, 'one\ntwo\n')
    const options = { properties: { 'group.id': 'lines' } }
    const first = await startTestWorker(cluster, options)
    await create(first, 'read', { 'connector.class': 'FileStreamSource', file: from, topic: 'a-lines' })
    await create(first, 'write', { 'connector.class': 'FileStreamSink', file: to, topics: 'a-lines' })
    await expect.poll(() => linesOf(to)).toEqual(['one', 'two'])
    await first.stop()
    appendFileSync(from, 'three\n')
    await using second = await startTestWorker(cluster, options)
    await expect.poll(() => linesOf(to)).toEqual(['one', 'two', 'three'])
    expect((await ask(second, 'GET', '/connectors')).body).toEqual(['read', 'write'])
    await expect
      .poll(async () => (await ask(second, 'GET', '/connectors/write/topics')).body)
      .toEqual({ write: { topics: ['a-lines'] } })
    expect(await cluster.records('a-lines', { count: 3, value: text, timeoutMs: 60_000 })).toHaveLength(3)
  })

  it('starts while a transaction of a killed worker is still open in the topic of offsets', async () => {
    const options = { properties: { 'group.id': 'open' } }
    await (await startTestWorker(cluster, options)).stop()
    const killed = cluster.client.producer({ transactionalId: 'killed' })
    await killed.transaction(async (transaction) => {
      await transaction.send({ topic: 'open-offsets', key: 'of another connector', value: 'an offset' })
      await using worker = await startTestWorker(cluster, options)
      expect(worker.isReady).toBe(true)
    })
    await killed.close()
  })

  it('refuses a topic of configurations with several partitions, which have no common order', async () => {
    const configs = { 'cleanup.policy': 'compact' }
    await cluster.client.admin.createTopic({ name: 'several-configs', partitions: 10, configs })
    const starting = startTestWorker(cluster, { properties: { 'group.id': 'several' } })
    await expect(starting).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: /several-configs has 10 partitions/,
    })
  })

  it('continues when its topics get more partitions', async () => {
    const from = join(directory, 'partitions.in')
    writeFileSync(from, 'one\n')
    await using worker = await startTestWorker(cluster, { properties: { 'group.id': 'growing' } })
    const { admin } = cluster.client
    for (const topic of ['growing-offsets', 'growing-status']) await admin.createPartitions(topic, 20)
    // Create enough connectors that some of their records land in the new partitions.
    for (let at = 0; at < 10; at++)
      await create(worker, `read-${at}`, { 'connector.class': 'file-source', file: from, topic: 'growing' })
    await expect
      .poll(() => Array.from({ length: 10 }, (_, at) => worker.offsets.get(`read-${at}`, { filename: from })))
      .toEqual(Array.from({ length: 10 }, () => ({ position: 4, fingerprint: expect.stringMatching(/^4:/) as string })))
  })

  it('pauses, stops and resumes a connector, and reads again from an offset that was set', async () => {
    const from = join(directory, 'b.in')
    writeFileSync(from, 'one\ntwo\n')
    await using worker = await startTestWorker(cluster, { properties: { 'group.id': 'states' } })
    await create(worker, 'read', { 'connector.class': 'file-source', file: from, topic: 'b-lines' })
    await cluster.records('b-lines', { count: 2, timeoutMs: 60_000 })
    expect((await ask(worker, 'PUT', '/connectors/read/pause')).status).toBe(202)
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['PAUSED', 'PAUSED'])
    appendFileSync(from, 'three\n')
    const offsets = { offsets: [{ partition: { filename: from }, offset: { position: 4 } }] }
    expect(await ask(worker, 'PATCH', '/connectors/read/offsets', offsets)).toMatchObject({
      status: 400,
      body: { message: /STOPPED/ },
    })
    await ask(worker, 'PUT', '/connectors/read/stop')
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['STOPPED'])
    expect((await ask(worker, 'PATCH', '/connectors/read/offsets', offsets)).status).toBe(200)
    expect((await ask(worker, 'GET', '/connectors/read/offsets')).body).toEqual(offsets)
    await ask(worker, 'PUT', '/connectors/read/resume')
    const records = await cluster.records('b-lines', { count: 4, value: text, timeoutMs: 60_000 })
    expect(records.map(({ value }) => value)).toEqual(['one', 'two', 'two', 'three'])
    expect((await ask(worker, 'DELETE', '/connectors/read')).status).toBe(204)
    await expect.poll(async () => (await ask(worker, 'GET', '/connectors/read/status')).status).toBe(404)
  })

  it('starts a failed task again by itself, and shows its error meanwhile', async () => {
    let problem: Error | null = new Error('the disk is full')
    const stored: unknown[] = []
    const sink = sinkOf('flaky', async (records) => {
      if (problem !== null) throw problem
      stored.push(...records.map(({ value }) => value.value))
    })
    await using worker = await startTestWorker(cluster, { connectors: [sink], properties: { 'group.id': 'restarts' } })
    await cluster.send('c-lines', [{ value: 'x' }])
    expect(
      (await ask(worker, 'PUT', '/connectors/flaky/config', { 'connector.class': 'flaky', topics: 'c-lines' })).status,
    ).toBe(201)
    await expect.poll(() => statesOf(worker, 'flaky')).toEqual(['RUNNING', 'FAILED'])
    const { body } = await ask(worker, 'GET', '/connectors/flaky/status')
    const failed = {
      trace: expect.stringContaining('the disk is full'),
      detail: expect.stringContaining('starts again'),
    }
    expect(body).toMatchObject({ tasks: [failed] })
    problem = null
    await expect.poll(() => stored).toEqual(['x'])
    await expect.poll(() => statesOf(worker, 'flaky')).toEqual(['RUNNING', 'RUNNING'])
    const now = (await ask(worker, 'GET', '/connectors/flaky/status')).body as { tasks: object[] }
    expect(now.tasks).toEqual([{ id: 0, state: 'RUNNING', worker_id: expect.any(String) }])
  })

  it('puts records that a sink cannot take into the dead letter queue, with the headers of Kafka Connect', async () => {
    const stored: unknown[] = []
    const sink = sinkOf('json', async (records) => void stored.push(...records.map(({ value }) => value.value)))
    await using worker = await startTestWorker(cluster, { connectors: [sink], properties: { 'group.id': 'letters' } })
    const wrong = { key: 'k', value: 'no json', timestamp: 1_700_000_000_000 }
    await cluster.send('d-json', [{ value: '{"a":1}' }, wrong, { value: '{"a":2}' }])
    await create(worker, 'json', {
      'connector.class': 'json',
      topics: 'd-json',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': 'false',
      'errors.tolerance': 'all',
      'errors.deadletterqueue.topic.name': 'd-dead',
      'errors.deadletterqueue.topic.replication.factor': '1',
      'errors.deadletterqueue.context.headers.enable': 'true',
    })
    await expect.poll(() => stored).toEqual([{ a: 1 }, { a: 2 }])
    const [letter] = await cluster.records('d-dead', { count: 1, key: text, value: text, timeoutMs: 60_000 })
    expect(letter).toMatchObject(wrong)
    const headers = Object.fromEntries(
      (letter?.headers ?? []).map(({ key, value }) => [key, value === null ? null : Buffer.from(value).toString()]),
    )
    expect(headers).toMatchObject({
      '__connect.errors.topic': 'd-json',
      '__connect.errors.partition': '0',
      '__connect.errors.offset': '1',
      '__connect.errors.connector.name': 'json',
      '__connect.errors.task.id': '0',
      '__connect.errors.stage': 'VALUE_CONVERTER',
    })
  })

  it('gives a dead letter the current time if its topic rejects the original timestamp', async () => {
    const sink = sinkOf('aged', async () => undefined)
    await using worker = await startTestWorker(cluster, { connectors: [sink], properties: { 'group.id': 'aged' } })
    const configs = { 'message.timestamp.before.max.ms': '86400000' }
    await cluster.client.admin.createTopic({ name: 'aged-dead', configs })
    await cluster.client.admin.createTopic({ name: 'aged' })
    await cluster.send('aged', [{ value: 'no json', timestamp: Date.now() - 2 * 86_400_000 }])
    await create(worker, 'aged', {
      'connector.class': 'aged',
      topics: 'aged',
      'value.converter': 'JsonConverter',
      'errors.tolerance': 'all',
      'errors.deadletterqueue.topic.name': 'aged-dead',
    })
    const letters = await cluster.records('aged-dead', { count: 1, value: text, timeoutMs: 60_000 })
    expect(letters).toMatchObject([{ value: 'no json' }])
  })

  it('converts what a source has returned no faster than the topic takes it', async () => {
    const [megabyte, count] = [1 << 20, 2_000]
    const used: number[] = []
    let budget: Worker['budget'] | null = null
    const record = (id: number): SourceRecord => ({
      topic: 'e-large',
      // This getter runs when the record is converted, and samples the memory in use.
      get value() {
        used.push(budget?.usedBytes ?? 0)
        return { schema: null, value: 'x'.repeat(10_000) }
      },
      sourcePartition: {},
      sourceOffset: { id },
    })
    const source = sourceOf(
      'large',
      Array.from({ length: count }, (_, id) => record(id)),
    )
    await using worker = await startTestWorker(cluster, { connectors: [source], properties: { 'group.id': 'memory' } })
    budget = worker.budget
    await create(worker, 'large', {
      'connector.class': 'large',
      'producer.override.buffer.memory': String(megabyte),
    })
    await expect
      .poll(async () => (await ask(worker, 'GET', '/connectors/large/offsets')).body)
      .toMatchObject({
        offsets: [{ offset: { id: count - 1 } }],
      })
    expect(used).toHaveLength(count)
    expect(Math.max(...used)).toBeGreaterThan(megabyte / 2)
    expect(Math.max(...used)).toBeLessThan(2 * megabyte)
  })
})

/** A source that returns all its records in the first poll. */
function sourceOf(name: string, records: readonly SourceRecord[]): SourceConnector {
  const createTask = (): SourceTask<object> => {
    const left = [records]
    return { poll: async () => left.pop() ?? sleep(100, []) }
  }
  return { kind: 'source', name, version: '1', config: {}, createTask }
}

function sinkOf(name: string, put: (records: readonly SinkRecord[]) => Promise<void>): SinkConnector {
  return { kind: 'sink', name, version: '1', config: {}, createTask: () => ({ put }) }
}

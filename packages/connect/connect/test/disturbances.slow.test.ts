import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestCluster, text } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { SinkConnector, SinkTask } from '../src/connector.ts'
import { ask, create, startCluster, startTestWorker, statesOf } from './workers.ts'

let cluster: TestCluster
const directory = mkdtempSync(join(tmpdir(), 'connect-disturbances-'))
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { stuck: {}, kept: {}, recreated: {} } })
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

const sinkOf = (name: string, task: SinkTask<object>): SinkConnector => ({
  kind: 'sink',
  name,
  version: '1',
  config: {},
  createTask: () => task,
})
const never = (): Promise<never> => new Promise(() => undefined)

describe('a worker', () => {
  it("starts other tasks although one task hangs, and closes that task's connections", async () => {
    let [calls, stops] = [0, 0]
    const put = (): Promise<void> => {
      calls++
      return never()
    }
    const stuck = sinkOf('stuck', { put, stop: () => void stops++ })
    const properties = { 'group.id': 'stuck', 'task.shutdown.graceful.timeout.ms': '100' }
    await using worker = await startTestWorker(cluster, { connectors: [stuck], properties })
    const config = { 'connector.class': 'stuck', topics: 'stuck' }
    await create(worker, 'stuck', config)
    await cluster.send('stuck', [{ value: 'x' }])
    await expect.poll(() => calls).toBe(1)
    // Reconfigure the stuck connector. New tasks start only after all outdated ones have stopped, so without a time
    // limit the stuck task would block every connector.
    expect((await ask(worker, 'PUT', '/connectors/stuck/config', { ...config, more: 'x' })).status).toBe(200)
    await expect.poll(() => stops).toBe(1)
    const file = join(directory, 'beside')
    await create(worker, 'beside', { 'connector.class': 'file-sink', topics: 'stuck', file })
    await expect.poll(() => readFileSync(file, 'utf8')).toBe('x\n')
  })

  it('gives a sink no more records at once than max.poll.records', async () => {
    const sizes: number[] = []
    const sink = sinkOf('small', { put: async (records) => void sizes.push(records.length) })
    await using worker = await startTestWorker(cluster, { connectors: [sink], properties: { 'group.id': 'small' } })
    await cluster.send(
      'kept',
      Array.from({ length: 25 }, () => ({ value: 'x' })),
    )
    const own = { 'consumer.override.max.poll.records': '10' }
    await create(worker, 'small', { 'connector.class': 'small', topics: 'kept', ...own })
    await expect.poll(() => sizes.reduce((sum, size) => sum + size, 0)).toBe(25)
    expect(Math.max(...sizes)).toBe(10)
  })

  it('reads on when one of the topics of a sink is deleted, and created again', async () => {
    const file = join(directory, 'topics')
    const lines = (): readonly string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1)
    await using worker = await startTestWorker(cluster, {
      properties: { 'group.id': 'deleted', 'metadata.max.age.ms': '500' },
    })
    await cluster.send('recreated', [{ value: 'first' }, { value: 'second' }])
    await create(worker, 'topics', { 'connector.class': 'file-sink', topics: 'other,recreated', file })
    await expect.poll(lines).toEqual(['first', 'second'])
    const { admin } = cluster.client
    await admin.deleteTopic('recreated')
    await admin.createTopic({ name: 'other', partitions: 1 })
    await cluster.send('other', [{ value: 'beside' }])
    await expect.poll(lines).toContain('beside')
    await admin.createTopic({ name: 'recreated', partitions: 1 })
    await cluster.send('recreated', [{ value: 'third' }])
    await expect.poll(lines).toContain('third')
    expect(lines().filter((line) => line === 'third')).toHaveLength(1)
  })

  it('creates the topic of a source again when it was deleted, and loses nothing that comes later', async () => {
    const file = join(directory, 'source.in')
    writeFileSync(file, 'one\n')
    await using worker = await startTestWorker(cluster, { properties: { 'group.id': 'sources' } })
    await create(worker, 'read', { 'connector.class': 'file-source', file, topic: 'written' })
    await cluster.records('written', { count: 1, timeoutMs: 60_000 })
    await expect
      .poll(async () => (await ask(worker, 'GET', '/connectors/read/offsets')).body)
      .toMatchObject({ offsets: [{ offset: { position: 4 } }] })
    await cluster.client.admin.deleteTopic('written')
    writeFileSync(file, 'one\ntwo\nthree\n')
    const read = async (): Promise<readonly (string | null)[]> =>
      (await cluster.records('written', { count: 2, value: text, timeoutMs: 5_000 })).map(({ value }) => value)
    await expect.poll(() => read().catch(() => []), { timeout: 200_000, interval: 500 }).toEqual(['two', 'three'])
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['RUNNING', 'RUNNING'])
  })
})

import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import { BatchError, json, KafkaError } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const HOUR = 3_600_000
const LONG_WAIT = { timeoutMs: 60_000 }
const SMALL = { 'max.message.bytes': '10000' }

function numbers(app: App, topic: string, at?: (value: number) => number): Stream<string, number> {
  return app.stream(topic, { value: json<number>(), ...(at && { at }) }) as Stream<string, number>
}

it.each([
  ['exactlyOnce', 'may'],
  ['exactlyOnce', 'may not'],
  ['atLeastOnce', 'may not'],
] as const)('%s: skips only what its topic refuses, if it %s read the settings', async (guarantee, may) => {
  const good = Array.from({ length: 30 }, (_, at) => ({ key: `${at}`, value: { bytes: 1000, at: Date.now() } }))
  const bad = [
    { value: { bytes: 1, at: Date.now() } },
    { key: 'ahead', value: { bytes: 1, at: Date.now() + 2 * HOUR } },
    { key: 'large', value: { bytes: 10_000, at: Date.now() } },
  ]
  const out = { configs: { ...SMALL, 'cleanup.policy': 'compact' } }
  await using cluster = await startCluster({ topics: { in: { records: [...bad, ...good] }, out } })
  if (may === 'may not') {
    const denied = (): Error => new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'settings')
    const describe = vi
      .spyOn(Object.getPrototypeOf(cluster.client.admin.configs) as typeof cluster.client.admin.configs, 'describe')
      .mockImplementation((topics) =>
        Promise.reject(new BatchError('resources', [denied(), ...topics.slice(1).map(denied)])),
      )
    onTestFinished(() => describe.mockRestore())
  }
  const app = streams('pages')
  app
    .stream('in', { value: json<{ bytes: number; at: number }>(), at: ({ at }) => at })
    .map(({ bytes }) => 'x'.repeat(bytes))
    .to('out')
  const onError = { deadLetter: 'failed' }
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), guarantee, onError })
  await Promise.race([worker.finished, cluster.caughtUp('pages', LONG_WAIT)])
  const keys = async (topic: string, min: number): Promise<Set<unknown>> =>
    new Set((await cluster.records(topic, { count: min, ...LONG_WAIT })).map(({ key }) => key))
  expect(await keys('out', good.length)).toEqual(new Set(good.map(({ key }) => key)))
  expect(await keys('failed', bad.length)).toEqual(new Set([null, 'ahead', 'large']))
})

it('names the record that a topic refuses, and does not stop for a limit that was raised', async () => {
  await using cluster = await startCluster({ topics: { in: {}, out: { configs: SMALL } } })
  const app = streams('pages')
  numbers(app, 'in')
    .map((bytes) => 'x'.repeat(bytes))
    .to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const stopped = worker.finished.catch((error: Error) => error.message)
  await cluster.send('in', [{ value: '1' }])
  await cluster.records('out', { count: 1, ...LONG_WAIT })
  const { admin } = cluster.client
  await admin.alterTopicConfigs('out', { 'max.message.bytes': '30000' })
  await expect.poll(() => admin.topicConfigs('out')).toContainEqual(expect.objectContaining({ value: '30000' }))
  await cluster.send('in', [{ value: '20000' }])
  await cluster.records('out', { count: 2, ...LONG_WAIT })
  await cluster.send('in', [{ value: '40000' }])
  expect(await stopped).toMatch(/offset 2: the record for out has \d+ bytes, and its topic accepts at most 30000/)
})

it('restores a time that the changelog does not take as a timestamp', async () => {
  const changelog = { configs: { 'cleanup.policy': 'compact', 'message.timestamp.after.max.ms': '1000' } }
  await using cluster = await startCluster({ topics: { in: {}, 'times-counts-changelog': changelog } })
  const app = streams('times')
  numbers(app, 'in', (time) => time)
    .aggregate('counts', { n: count() })
    .to('out')
  const ahead = Date.now() + HOUR / 2
  for (const [at, time] of [ahead, Date.now()].entries()) {
    // Connect with the test cluster's own credentials, because the worker must alter the changelog's configs. The
    // standard ACLs for a streams application do not allow that.
    await using _ = await startWorker(cluster, app, { ...cluster.connection, stateDir: await stateFolder() })
    await cluster.send('in', [{ key: 'a', value: `${time}` }])
    expect((await cluster.records('out', { count: at + 1, ...LONG_WAIT }))[at]).toMatchObject({ timestamp: ahead })
  }
})

it('writes the result of a window that has failed to the dead letter topic', async () => {
  const records = ['bad', 'good'].map((key) => ({ key, value: '1' }))
  await using cluster = await startCluster({ topics: { in: { records } } })
  const app = streams('clicks', { idle: '50ms' })
  numbers(app, 'in')
    .window({ tumbling: '50ms' })
    .aggregate('counts', { n: count() }, { emit: 'onClose' })
    .mapAsync(({ key }) => (key === 'bad' ? Promise.reject(new Error('404')) : Promise.resolve(key)))
    .to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: { deadLetter: 'failed' } })
  expect(await cluster.records('out', { count: 1, ...LONG_WAIT })).toMatchObject([{ key: 'good' }])
  const failed = await cluster.records('failed', { count: 1, value: json(), ...LONG_WAIT })
  expect(failed).toMatchObject([{ key: 'bad', value: { key: 'bad', n: 1 } }])
})

it('commits a backlog for slow calls in parts', async () => {
  const records = Array.from({ length: 200 }, (_, at) => ({ value: `${at}` }))
  await using cluster = await startCluster({ topics: { in: { records } } })
  const seen = Promise.withResolvers<void>()
  const app = streams('calls')
  numbers(app, 'in')
    .mapAsync((at) => (at < 100 ? sleep(5, at) : seen.promise.then(() => at)), { concurrency: 1 })
    .to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await cluster.records('out', { count: 1, ...LONG_WAIT }).finally(() => seen.resolve())
  expect(await cluster.records('out', { count: 200, ...LONG_WAIT })).toHaveLength(200)
})

it('gives a call its whole timeout after the record has waited for its schema', async () => {
  await using cluster = await startCluster({ topics: { in: { records: [{ value: '1' }] } } })
  let loadedAt = Infinity
  const prepareDecode = (): Promise<void> => sleep(600).then(() => void (loadedAt = performance.now()))
  const app = streams('calls')
  app
    .stream('in', { value: { ...json<number>(), prepareDecode } })
    .mapAsync(() => new Promise<number>(() => undefined), { timeout: '500ms' })
    .to('out')
  const stopped = startWorker(cluster, app, { stateDir: await stateFolder() }).then(({ finished }) => finished)
  await expect(stopped).rejects.toThrow('no result after 500 ms')
  expect(performance.now() - loadedAt).toBeGreaterThan(490)
})

it('keeps reading its input even if timers are always due', async () => {
  const records = ['a', 'b', 'c'].map((key) => ({ key, value: '1' }))
  await using cluster = await startCluster({ topics: { in: { records } } })
  let fired = 0
  const app = streams('polls')
  const input = numbers(app, 'in')
  input.to('out')
  input.process('poll', {
    onRecord: (_, { timers }) => timers.set('poll', Date.now(), { clock: 'wall' }),
    onTimer(_, { timers }) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60)
      timers.set('poll', Date.now(), { clock: 'wall' })
      fired++
    },
  })
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect.poll(() => fired).toBeGreaterThan(3)
  await cluster.send('in', [{ key: 'a', value: '2' }])
  expect(await cluster.records('out', { count: 4, ...LONG_WAIT })).toHaveLength(4)
})

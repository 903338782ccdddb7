// Streams applications and queues that an error has stopped, as a new coordinator and a new console see them.
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from '@millrace/client'
import { type CheckResult, ClusterWatch, type Finding } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { count, streams } from '@millrace/streams'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

const WAIT = { interval: 100, timeout: 30_000 }
const cluster = await createTestCluster({ http: true, properties: { 'group.lag.interval.ms': '50' } })
const directory = await mkdtempDisposable(join(tmpdir(), 'millrace-stopped-'))
afterAll(() => Promise.all([cluster.close(), directory.remove()]))

async function restartCoordinator(): Promise<void> {
  await cluster.stop(1)
  await cluster.start(1)
  await cluster.inSync()
}

/** Starts a console, and returns its finding about a group. */
async function findingOf(group: string): Promise<Finding | null> {
  const watch = new ClusterWatch({ client: cluster.client, nodes: null, everyMs: 200 })
  watch.start()
  try {
    await vi.waitUntil(() => typeof watch.snapshot?.groups.get(group)?.unread === 'number', WAIT)
    return watch.snapshot?.groups.get(group)?.risk ?? null
  } finally {
    watch.stop()
  }
}

const doctor = async (group: string) =>
  jsonLines<CheckResult>(await run(['doctor', '--json', ...connectTo(cluster)])).filter(({ message }) =>
    message.includes(`Group ${group} `),
  )

test.each([
  { guarantee: 'exactlyOnce', before: 0 },
  { guarantee: 'exactlyOnce', before: 2 },
  { guarantee: 'atLeastOnce', before: 2 },
] as const)(
  'an application that fails after $before records stays stopped, and then resumes ($guarantee)',
  async ({ guarantee, before }) => {
    const name = `${guarantee}-${before}`
    await cluster.client.admin.createTopic({ name, partitions: 1 })
    const start = (bad: number) => {
      const app = streams(name)
      app
        .stream(name, { value: json<number>() })
        .map((value) => (value === bad ? JSON.parse('secret') : value) as number)
        .aggregate('counts', { n: count() })
      return app.run({ ...cluster.connection, guarantee, stateDir: directory.path, log: new MemoryLogger() })
    }
    const send = (value: number) => cluster.send(name, [{ key: 'a', value: String(value) }])
    const failing = await start(before)
    const failure = failing.finished.catch((error: Error) => error.name)
    for (let value = 0; value < before; value++) await send(value)
    if (before > 0) await cluster.caughtUp(name)
    await send(before)
    expect(await failure).toBe('StepError')

    await restartCoordinator()
    const message = expect.stringContaining(`failed with StepError at offset ${before} of partition 0 of topic ${name}`)
    expect(await findingOf(name)).toMatchObject({ kind: 'group-failed', message })
    expect(await doctor(name)).toMatchObject([{ severity: 'problem', message }])

    await using fixed = await start(-1)
    await expect.poll(() => fixed.store('counts').get('a'), WAIT).toEqual({ n: before + 1 })
    await cluster.caughtUp(name)
    expect(await findingOf(name)).toBeNull()
  },
)

test('an application that fails in the partition of another task is stopped too, and counts each record once', async () => {
  const name = 'scattered'
  await cluster.client.admin.createTopic({ name, partitions: 2 })
  const start = (isFixed: boolean) => {
    const app = streams(name)
    app
      .stream(name, { value: json<number>() })
      .aggregate('counts', { n: count() })
      .map(({ n }) => (n === 3 && !isFixed ? JSON.parse('secret') : n) as number)
      .to(`${name}-out`)
    return app.run({ ...cluster.connection, stateDir: directory.path, log: new MemoryLogger() })
  }
  const failure = (await start(false)).finished.catch((error: Error) => error.name)
  const { partition: own } = await cluster.client.producer().send({ topic: name, key: 'a', value: '1' })
  await cluster.send(name, [{ partition: 1 - own, key: 'a', value: '1' }])
  await cluster.caughtUp(name)
  await cluster.send(name, [{ partition: 1 - own, key: 'a', value: '1' }])
  expect(await failure).toBe('StepError')
  const message = expect.stringContaining(`at offset 1 of partition ${1 - own}`)
  expect(await doctor(name)).toMatchObject([{ severity: 'problem', message }])

  await restartCoordinator()
  expect(await findingOf(name)).toMatchObject({ message: `Group ${name} has stopped: a member failed with StepError.` })
  const fixed = await start(true)
  await expect.poll(() => fixed.store('counts').get('a'), WAIT).toEqual({ n: 3 })
  await cluster.caughtUp(name)
  await fixed.close()
  expect(await findingOf(name)).toBeNull()
})

test('a queue that has stopped with unfinished jobs is still found after a restart, until a worker runs', async () => {
  await cluster.client.admin.createTopic({ name: 'jobs', partitions: 1 })
  await cluster.send('jobs', [{ value: 'a', timestamp: Date.now() - 180_000 }])
  const queue = () => cluster.client.queue({ group: 'workers', topics: ['jobs'] })
  const fatal = Object.assign(new Error('the disk is full'), { failureScope: 'process' })
  await expect(queue().run(() => Promise.reject(fatal))).rejects.toThrow('disk is full')

  await restartCoordinator()
  const message = expect.stringContaining('has no members, and 1 record is unread')
  expect(await findingOf('workers')).toMatchObject({ message })
  await expect.poll(() => doctor('workers'), WAIT).toMatchObject([{ message }])

  await using fixed = queue()
  void fixed.run(() => undefined)
  await expect.poll(() => findingOf('workers'), WAIT).toBeNull()
})

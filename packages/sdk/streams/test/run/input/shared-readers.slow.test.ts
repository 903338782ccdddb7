import type { Client, ConsumedRecord } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import type { Batch, Feed } from '../../../src/run/input/input.ts'
import { Inputs } from '../../../src/run/input/inputs.ts'
import { SharedReaders } from '../../../src/run/input/shared-readers.ts'
import { PROCESS } from '../../../src/run/process-world.ts'
import { isForeign } from '../../../src/task/merged-watermark.ts'
import { Random } from '../../model/random.ts'
import { LOG } from '../application.ts'
import { collecting } from '../partitions/counting.ts'
import { startCluster } from '../workers.ts'

const TASKS = [0, 1, 2]

interface Task {
  readonly feed: Feed
  readonly offsets: number[]
  reached: number
}

function openTasks(client: Client, windowBytes: number, from: (task: number) => number): Task[] {
  const tasksOf = async (_: string, records: readonly { offset: number }[]) => records.map(({ offset }) => offset % 3)
  const readers = new SharedReaders({ world: PROCESS, client, tasksOf, windowBytes })
  return TASKS.map((task) => {
    const feed = readers.feed({ topic: 'events', partition: 0, offset: from(task) }, { task, topicId: 'id', size: 1 })
    return { feed, offsets: [], reached: from(task) }
  })
}

async function readUntil(task: Task, end: number): Promise<void> {
  while (task.reached < end)
    for (const record of (await task.feed.next())?.records ?? []) {
      if (!isForeign(record)) task.offsets.push(record.offset)
      task.reached = record.offset + 1
    }
}

it.each([1, 2, 3])('gives each task its records once, however far the tasks are apart (seed %i)', async (seed) => {
  await using cluster = await startCluster({ topics: { events: { records: TASKS.map(() => ({ value: '' })) } } })
  const random = new Random(seed)
  const tasks = openTasks(cluster.client, 500, (task) => 2 - task)
  let end = TASKS.length
  for (let round = 0; round < 40; round++) {
    const records = Array.from({ length: random.int(1, 4) }, () => ({ value: '' }))
    await cluster.send('events', records)
    await readUntil(random.pick(tasks), (end += records.length))
  }
  for (const [at, task] of tasks.entries()) {
    await readUntil(task, end)
    task.feed.close()
    expect(task.offsets).toEqual([...Array(end).keys()].filter((offset) => offset % 3 === at && offset >= 2 - at))
  }
})

it('passes transaction markers and aborted records, wherever a task begins', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  await using producer = cluster.client.producer({ transactionalId: 'writer' })
  const record = { topic: 'events', value: '' }
  await producer.transaction((open) => open.send(record))
  const tasks = openTasks(cluster.client, 500, (task) => task)
  const aborted = producer.transaction((open) => open.send(record).then(() => Promise.reject(new Error('cancelled'))))
  await expect(aborted).rejects.toThrow('cancelled')
  for (const task of tasks)
    while (task.reached < 4) {
      const { records, end } = (await task.feed.next()) as Batch
      task.offsets.push(...records.map(({ offset }) => offset))
      task.reached = end
    }
  for (const { feed } of tasks) feed.close()
  expect(tasks.map(({ offsets }) => offsets)).toEqual([[0], [], []])
})

it('reads a partition once for the tasks that keep pace', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  using opened = vi.spyOn(cluster.client, 'consumer')
  const tasks = openTasks(cluster.client, 500, () => 0)
  for (let end = 1; end <= 20; end++) {
    await cluster.send('events', [{ value: '' }])
    await Promise.all(tasks.map((task) => readUntil(task, end)))
  }
  expect(opened).toHaveBeenCalledTimes(1)
  for (const { feed } of tasks) feed.close()
})

it('waits only a few times for an idle partition while it reads a backlog of small batches', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 2 } } })
  const { client } = cluster
  using checks = vi.spyOn(client.admin, 'partitionOffsets')
  const readers = new SharedReaders({ world: PROCESS, client, tasksOf: async (_, records) => records.map(() => 0) })
  const deps = { world: PROCESS, client, settings: { clock: null, log: LOG }, watch: { outage: { isRecent: false } } }
  const merged = { task: { offsets: [0, 0], rewinds: [0, 0] }, starts: [], shown: new Map() }
  const position = { topic: 'events', partition: 0, offset: 0, merged }
  using inputs = new Inputs(
    { ...deps, topology: collecting().topology(), idleMs: 60_000, shared: { readers } },
    [position],
    60_000,
  )
  // A task that keeps pace makes the reader take each record as a batch of its own.
  const faster = readers.feed(position, { task: 1, topicId: 'events', size: 2 })
  for (let batch = 0; batch < 100; batch++) {
    await cluster.send('events', [{ value: '', partition: 0 }])
    await faster.next()
  }
  faster.close()
  while (inputs.offsets[0]?.offset !== 100) {
    await inputs.wait(20)
    for (const head of inputs.heads()) inputs.consume(head)
  }
  expect(checks.mock.calls.length).toBeLessThan(20)
})

it.each(['events', 'others'])(
  'a record does not wait again for the later records of other tasks in %s',
  async (topic) => {
    await using cluster = await startCluster({ topics: { events: { partitions: 2 }, others: { partitions: 2 } } })
    const { client } = cluster
    const tasksOf = async (_: string, records: readonly ConsumedRecord[]) => records.map(({ partition }) => partition)
    const shared = { readers: new SharedReaders({ world: PROCESS, client, tasksOf }) }
    const app = streams('app')
    app.stream(['events', 'others'])
    const deps = { world: PROCESS, client, settings: { clock: null, log: LOG }, watch: { outage: { isRecent: false } } }
    const merged = { task: { offsets: [0, 0], rewinds: [0, 0] }, starts: [], shown: new Map() }
    const positions = ['events', 'others'].map((name) => ({ topic: name, partition: 0, offset: 0, merged }))
    using inputs = new Inputs({ ...deps, topology: app.topology(), idleMs: 60_000, shared }, positions, 60_000)
    await cluster.send('events', [{ value: 'own', partition: 0 }])
    await expect.poll(() => inputs.heads()).toHaveLength(1)
    await cluster.send(topic, [{ value: 'foreign', partition: 1 }])
    await expect.poll(() => inputs['all'].filter(({ head }) => head !== undefined)).toHaveLength(2)
    for (const head of inputs.heads().filter(isForeign)) inputs.consume(head)
    expect(inputs.heads()).toMatchObject([{ topic: 'events', partition: 0 }])
  },
)

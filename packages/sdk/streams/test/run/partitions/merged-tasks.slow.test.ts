import { setTimeout as sleep } from 'node:timers/promises'
import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { LOG } from '../application.ts'
import { startCluster, stateFolder } from '../workers.ts'
import { collecting, each, KEYS, placed, results, start } from './counting.ts'

function minutes(change?: string): App {
  const app = streams('app', { idle: '1h' })
  const events = app.stream('events', { value: json<number>(), at: (time) => time })
  if (change === 'an output after keyBy') events.keyBy(String).to('by-time')
  else if (change) events.join('priced', app.table('prices', { value: text }), {}, (_, price) => price).to('priced')
  events
    .keyBy((_, { key }) => `${key}`)
    .window({ tumbling: '1m' })
    .aggregate('minutes', { n: count() }, { emit: 'onChange' })
    .filter(({ start: from }) => from === 0)
    .map(({ n }) => n)
    .to('out')
  return app
}

it.each([
  ['a join with a smaller table', 2],
  ['a join with a table of the same size', 4],
  ['an output after keyBy', 4],
])('a version that adds %s makes no record late', async (change, partitions) => {
  await using cluster = await startCluster({ topics: { events: { partitions: 4 }, prices: { partitions }, out: {} } })
  const send = (time: number, ...to: number[]) =>
    cluster.send(
      'events',
      placed(`${time}`, 4).filter(({ partition }) => to.includes(partition ?? 0)),
    )
  await send(1_000, 0, 1, 2, 3)
  await send(2_000, 0, 1)
  await send(600_000, 0, 1)
  await using first = await start(cluster, minutes())
  await expect.poll(async () => Object.keys(await results(cluster)).length).toBe(KEYS.length)
  await first.close()
  await using _ = await start(cluster, minutes(change))
  await cluster.caughtUp('app')
  await send(2_000, 2, 3)
  await expect.poll(() => results(cluster)).toEqual(each(2))
})

it('makes no record late when as many tasks as before divide the partitions by key', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 2 }, out: {} } })
  const slow = placed('', 2).flatMap(({ key, partition }) => (partition === 0 ? key : []))
  const version = (isMerged: boolean): App => {
    const app = streams('app', { idle: '1h' })
    const events = app.stream('events', { value: json<number>(), at: (time) => time })
    if (isMerged) events.to('copies')
    events
      .mapAsync((time, { key }) => sleep(time === 2_000 && slow.includes(`${key}`) ? 2_000 : 0, time))
      .keyBy(() => 'all')
      .window({ tumbling: '1m' })
      .aggregate('minutes', { n: count() }, { emit: 'onChange' })
      .filter(({ start: from }) => from === 0)
      .map(({ n }) => n)
      .to('out')
    return app
  }
  const send = (time: number, partition: number) =>
    cluster.send(
      'events',
      KEYS.map((key) => ({ key, value: `${time}`, partition })),
    )
  await send(600_000, 0)
  await send(1_000, 1)
  await using first = await start(cluster, version(false))
  await cluster.caughtUp('app')
  await first.close()
  await send(2_000, 1)
  for (const partition of [0, 1]) await send(600_000, partition)
  await using _ = await start(cluster, version(true))
  await expect.poll(() => results(cluster)).toEqual({ all: 2 * KEYS.length })
})

it('a task does not start while it cannot check whether its last owner had a newer placement', async () => {
  await using cluster = await startCluster({ topics: { events: {}, out: {} } })
  const { client } = cluster
  const offsets = client.admin.partitionOffsets.bind(client.admin)
  using leaderless = vi
    .spyOn(client.admin, 'partitionOffsets')
    .mockImplementation(async (all, at) => (all[0]?.topic === 'app-topology' ? [null] : offsets(all, at)))
  await cluster.send('events', placed('a', 1))
  await using worker = await collecting().run({ client, stateDir: await stateFolder(), log: LOG })
  await expect.poll(() => worker.tasks[0]?.error?.message).toContain('app-topology currently has no leader')
  expect(await results(cluster)).toEqual({})
  leaderless.mockRestore()
  await expect.poll(() => results(cluster)).toEqual(each('a'))
})

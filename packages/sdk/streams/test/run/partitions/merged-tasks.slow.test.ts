import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster } from '../workers.ts'
import { each, KEYS, placed, results, start } from './counting.ts'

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

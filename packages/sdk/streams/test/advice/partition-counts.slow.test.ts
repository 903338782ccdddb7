import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { collecting, each, KEYS, placed, results, start } from '../run/partitions/counting.ts'
import { startCluster } from '../run/workers.ts'
import { describeError } from './site.ts'

const topics = { events: { partitions: 3 }, prices: { partitions: 2 }, out: {} }

it.each([3, 2])(
  'counts again after its input was recreated with fewer partitions, and then has %i',
  async (partitions) => {
    await using cluster = await startCluster({ topics })
    const recreate = async (size: number): Promise<void> => {
      await cluster.client.admin.deleteTopic('events')
      await cluster.client.admin.createTopic({ name: 'events', partitions: size })
      await cluster.send('events', placed('b', size))
    }
    await cluster.send('events', placed('a', 3))
    await using first = await start(cluster, collecting())
    await expect.poll(() => results(cluster)).toEqual(each('a'))
    await first.close()
    await recreate(2)
    const options = { onOutOfRange: 'earliest' } as const
    const refused = start(cluster, collecting(), options).then(({ finished }) => finished)
    expect(await refused.catch(describeError)).toContain('Give it 3 partitions')
    if (partitions === 3) await recreate(3)
    await using _ = await (partitions === 3
      ? start(cluster, collecting(), options)
      : start(cluster, collecting('app', 'again'), { ...options, dropState: ['seen'] }))
    await expect.poll(() => results(cluster)).toEqual(each(partitions === 3 ? 'ab' : 'b'))
  },
)

it.each(['repartition', 'globalTable'])('joins topics of different partition counts through %s', async (way) => {
  await using cluster = await startCluster({ topics })
  await cluster.send('prices', placed('1', 2))
  await cluster.send('events', placed('a', 3, { timestamp: Date.now() + 1 }))
  const pricing = (through?: string): App => {
    const app = streams('app')
    const wide = app.stream('events', { value: text }).repartition('wide', { partitions: 4 })
    const events = through === 'repartition' ? wide.repartition('narrow', { partitions: 2 }) : wide
    const merge = (event: string, price: string): string => event + price
    if (through !== 'globalTable') events.join('priced', app.table('prices', { value: text }), {}, merge).to('out')
    else
      events.join('priced', app.globalTable('prices', { value: text }), { key: (_, { key }) => key }, merge).to('out')
    return app
  }
  expect(await start(cluster, pricing()).catch(describeError)).toContain('Read one of them through')
  await using _ = await start(cluster, pricing(way))
  await expect.poll(() => results(cluster)).toEqual(each('a1'))
})

it.each(['directly', 'repartitioned'] as const)(
  'keeps state by object keys if the table of a new join is read %s',
  async (way) => {
    await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
    const key = json<{ zone: number; id: string | null }>()
    const version = (join?: 'directly' | 'repartitioned'): App => {
      const app = streams('app')
      const counts = app
        .stream('events')
        .keyBy((_, { key: id }) => ({ zone: 1, id }), { key })
        .aggregate('counts', { n: count() })
      const read = join && app.table('prices', { key, value: json<number>() })
      const prices = join === 'repartitioned' ? read?.changes().repartition('moved').toTable('moved-prices') : read
      const totals = prices
        ? counts.join('priced', prices, {}, ({ n }, price) => n * (price ?? 0))
        : counts.map(({ n }) => n)
      totals
        .changes()
        .keyBy((_, record) => `${record.key.id}`)
        .to('out')
      return app
    }
    await cluster.send(
      'prices',
      KEYS.map((id) => ({ key: { zone: 1, id }, value: '10' })),
      { key },
    )
    await cluster.send('events', placed('', 3))
    await using first = await start(cluster, version())
    await expect.poll(() => results(cluster)).toEqual(each(1))
    await first.close()
    await cluster.send('events', placed('', 3))
    await using _ = await start(cluster, version(way))
    await expect.poll(() => results(cluster)).toEqual(each(20))
  },
)

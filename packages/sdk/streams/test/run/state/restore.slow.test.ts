import { json } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

function counts(topic = 'letters', idle = '1h' as const): App {
  const app = streams('counts', { idle })
  const letters = app.stream(topic) as Stream<string, Uint8Array>
  letters.aggregate('by-letter', { n: count() }).to('totals')
  return app
}

const letters = (text: string) => text.split('').map((key) => ({ key, value: 'x' }))

/** Waits for `results` results, and returns the last total of each letter. */
async function totals(cluster: TestCluster, results: number): Promise<unknown> {
  const found = await cluster.records('totals', { count: results, timeoutMs: 60_000, value: json<{ n: number }>() })
  return Object.fromEntries(found.map(({ key, value }) => [key, value?.n]))
}

it('starts empty on a new cluster, even if the disk has state of the same application', async () => {
  const stateDir = await stateFolder()
  for (const text of ['aab', 'abcde']) {
    await using cluster = await startCluster({ topics: { letters: { records: letters(text) } } })
    await using _ = await startWorker(cluster, counts(), { stateDir })
    const expected = Object.fromEntries(text.split('').map((letter) => [letter, text.split(letter).length - 1]))
    expect(await totals(cluster, text.length)).toEqual(expected)
  }
})

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  'does not count twice when the cluster has forgotten the offsets: %s',
  async (guarantee) => {
    await using cluster = await startCluster({ topics: { letters: { records: letters('aa') } } })
    const [own, other] = [await stateFolder(), await stateFolder()]
    const first = await startWorker(cluster, counts(), { stateDir: own, guarantee })
    expect(await totals(cluster, 2)).toEqual({ a: 2 })
    await first.close()
    // The second worker only restores the state, and processes no records.
    for (const stateDir of [own, other]) {
      await using worker = await startWorker(cluster, counts(), { stateDir, guarantee })
      await expect.poll(() => worker.tasks).toMatchObject([{ state: 'running' }])
    }
    await cluster.client.admin.groups.delete('counts')
    const second = await startWorker(cluster, counts(), { stateDir: other, guarantee })
    await cluster.send('letters', letters('a'))
    expect(await totals(cluster, 3)).toEqual({ a: 3 })
    await second.close()
    await cluster.client.admin.groups.delete('counts')
    const third = await startWorker(cluster, counts(), { stateDir: await stateFolder(), guarantee })
    await expect(third.finished).rejects.toThrow('They would be counted twice.')
  },
)

it('starts over if the offsets and all internal topics were deleted, and refuses if only some were', async () => {
  await using cluster = await startCluster({ topics: { letters: { records: letters('aa') } } })
  const { admin } = cluster.client
  const app = streams('counts', { idle: '100ms' })
  const all = app.stream('letters') as Stream<string, Uint8Array>
  all
    .keyBy((_, { key }) => key)
    .aggregate('by-letter', { n: count() })
    .to('totals')
  const stateDir = await stateFolder()
  const first = await startWorker(cluster, app, { stateDir })
  expect(await totals(cluster, 2)).toEqual({ a: 2 })
  await first.close()
  await admin.groups.delete('counts')
  await admin.deleteTopic('counts-by-letter-changelog')
  const second = await startWorker(cluster, app, { stateDir })
  await expect(second.finished).rejects.toThrow('was deleted, but not counts-by-letter-repartition')
  await admin.groups.delete('counts')
  await admin.deleteTopic('counts-by-letter-changelog')
  await admin.deleteTopic('counts-by-letter-repartition')
  await using _ = await startWorker(cluster, app, { stateDir })
  expect(await totals(cluster, 4)).toEqual({ a: 2 })
})

it('an open transaction in one input does not hold back the others for ever', async () => {
  await using cluster = await startCluster({ topics: { letters: {}, digits: {} } })
  const app = streams('counts', { idle: '500ms' })
  const all = app.stream(['letters', 'digits']) as Stream<string, Uint8Array>
  all.aggregate('by-key', { n: count() }).to('totals')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await using producer = cluster.client.producer({ transactionalId: 'slow' })
  const held = Promise.withResolvers<void>()
  const transaction = producer.transaction(async (open) => {
    await open.send({ topic: 'digits', key: '1', value: 'x' })
    await held.promise
  })
  await cluster.send('letters', letters('a'))
  expect(await totals(cluster, 1)).toEqual({ a: 1 })
  held.resolve()
  await transaction
  expect(await totals(cluster, 2)).toEqual({ a: 1, 1: 1 })
})

it('has a directory for each task, whatever the name of the topic', async () => {
  await using cluster = await startCluster({ topics: { global: { records: letters('a') } } })
  await using _ = await startWorker(cluster, counts('global'), { stateDir: await stateFolder() })
  expect(await totals(cluster, 1)).toEqual({ a: 1 })
})

it('topics that are joined with a common topic get the same partition count', async () => {
  await using cluster = await startCluster({
    topics: { small: { partitions: 2 }, other: { partitions: 2 }, large: { partitions: 3 } },
  })
  const app = streams('joined')
  const [small, other, large] = ['small', 'other', 'large'].map(
    (name) => app.stream(name) as Stream<string, Uint8Array>,
  )
  const [a, b] = [small, other].map((stream, at) => stream?.keyBy(() => 'key').repartition(`re-${at}`)) as [
    Stream<string, Uint8Array>,
    Stream<string, Uint8Array>,
  ]
  a.join('first', b, { within: '1s' }, () => 1).to('results')
  b.join('second', large as Stream<string, Uint8Array>, { within: '1s' }, () => 2).to('results')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await expect.poll(() => worker.tasks.length).toBe(2 + 2 + 3)
})

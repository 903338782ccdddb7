import { json } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { start } from '../partitions/counting.ts'
import { startCluster } from '../workers.ts'

const KEYS = ['a', 'a\0', 'ab', 'b']

function sessions(): App {
  const app = streams('app', { idle: '1h' })
  const visits = app.stream('visits', { value: json<number>() }) as Stream<string, number>
  visits.window({ session: 10, late: '1h' }).aggregate('step', { n: count() }, { emit: 'onClose' })
  return app
}

function visits(from: number, to: number): { key: string; value: string; timestamp: number }[] {
  const times = Array.from({ length: to - from }, (_, at) => 100 * (from + at + 1))
  return times.flatMap((timestamp) => KEYS.map((key) => ({ key, value: '1', timestamp })))
}

it('queries show all sessions of busy keys while these grow, also after the input has got partitions', async () => {
  await using cluster = await startCluster({ topics: { visits: { partitions: 2 } } })
  for (const [round, total] of [3000, 6000].entries()) {
    await using worker = await start(cluster, sessions())
    const store = worker.store<{ start: number }[]>('step')
    for (let at = 3000 * round; at < total; at += 300) {
      await cluster.send('visits', visits(at, at + 300))
      for await (const { value } of store.entries())
        expect(value.findIndex((session, index) => session.start !== 100 * (index + 1))).toBe(-1)
    }
    await cluster.caughtUp('app')
    for (const key of KEYS) await expect.poll(async () => (await store.get(key))?.length).toBe(total)
    await worker.close()
    if (round === 0) await cluster.client.admin.createPartitions('visits', 5)
  }
})

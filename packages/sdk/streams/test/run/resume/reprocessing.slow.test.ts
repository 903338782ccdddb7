import { type App, count, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const topics = () => ({
  in: { records: [3, 2, 1].map((hours) => ({ key: 'a', value: '1', timestamp: Date.now() - hours * 3_600_000 })) },
})

function hourly(name: string, repartition?: string): App {
  const app = streams('app')
  const input = repartition === undefined ? app.stream('in') : app.stream('in').repartition(repartition)
  const counts = input.window({ tumbling: '1h' }).aggregate(name, { n: count() }, { emit: 'onChange' })
  counts.to(name)
  counts.late.to(name)
  return app
}

async function results(cluster: TestCluster, topic: string): Promise<unknown[]> {
  const records = await cluster.records(topic, { count: 3, timeoutMs: 60_000 })
  return records.map(({ value }) => JSON.parse(value ?? '') as unknown)
}

/**
 * Runs the application, then resets its input offsets to 0. The offset metadata is left in place, as some reset tools
 * do.
 */
async function runAndRewind(cluster: TestCluster, app: App): Promise<void> {
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  await results(cluster, 'first')
  await worker.close()
  const { groups } = cluster.client.admin
  const rewound = (await groups.offsets('app')).flatMap((commit) =>
    commit.topic === 'in' ? { ...commit, offset: 0 } : [],
  )
  await groups.alterOffsets('app', rewound)
}

it('a renamed window counts the history if the reset has kept the watermark of the input', async () => {
  await using cluster = await startCluster({ topics: topics() })
  await runAndRewind(cluster, hourly('first'))
  await using _ = await startWorker(cluster, hourly('second'), { stateDir: await stateFolder(), dropState: ['first'] })
  expect(await results(cluster, 'second')).toMatchObject([{ n: 1 }, { n: 1 }, { n: 1 }])
})

it('refuses to replay the history into a window until its repartition topic is renamed, too', async () => {
  await using cluster = await startCluster({ topics: topics() })
  await runAndRewind(cluster, hourly('first', 'spread'))
  const options = { stateDir: await stateFolder(), dropState: ['first', 'second'] }
  await using refused = await startWorker(cluster, hourly('second', 'spread'), options)
  expect(await Promise.race([refused.finished, results(cluster, 'second')]).catch(String)).toContain(
    'late for second, because of the watermark of app-spread-repartition',
  )
  await using _ = await startWorker(cluster, hourly('third', 'spread-again'), options)
  expect(await results(cluster, 'third')).toMatchObject([{ n: 1 }, { n: 1 }, { n: 1 }])
})

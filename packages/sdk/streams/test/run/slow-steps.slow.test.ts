import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { json } from '@millrace/client'
import { streams } from '@millrace/streams'
import { expect, it, onTestFinished } from 'vitest'
import { startCluster, startWorker, stateFolder, untilRecords } from './workers.ts'

/** Enough records to exceed the 6 s session timeout if the task never yields. */
const COUNT = 600

/** Runs two workers, and returns how many results they produce. */
async function scores(slow: 'records' | 'timers'): Promise<number> {
  await using cluster = await startCluster({ topics: { events: {}, scores: {} } })
  const program = fileURLToPath(new URL('slow-program.ts', import.meta.url))
  for (const stateDir of [await stateFolder(), await stateFolder()]) {
    const worker = spawn(process.execPath, [program, JSON.stringify(cluster.connection), stateDir, slow], {
      stdio: 'inherit',
    })
    onTestFinished(() => void worker.kill('SIGKILL'))
  }
  await cluster.stable('scores', { members: 2, timeoutMs: 60_000 })
  // The last record has a later timestamp, which makes all timers due.
  const events = Array.from({ length: COUNT }, (_, at) => ({
    key: `${at}`,
    value: '1',
    timestamp: at < COUNT - 1 ? 0 : 1000,
  }))
  await cluster.send('events', events)
  await untilRecords(cluster, 'scores', COUNT)
  return (await cluster.records('scores', { count: COUNT })).length
}

it('two workers make progress with many records or timers that take 12 ms each', async () => {
  expect(await Promise.all([scores('records'), scores('timers')])).toEqual([COUNT, COUNT])
})

const RESULTS = 9000

it.each(['flatMap', 'join'])(
  'the results of one record in %s take several turns, and keep their order',
  async (step) => {
    const ids = Array.from({ length: RESULTS }, (_, id) => id)
    const many = { records: ids.map((id) => ({ key: 'a', value: `${id}`, timestamp: 1 })) }
    const few = { records: [2, 3].map((timestamp) => ({ key: 'a', value: '0', timestamp })) }
    await using cluster = await startCluster({ topics: { many, few }, timeoutMs: 60_000 })
    const app = streams('fan-out')
    const read = (topic: string) => app.stream(topic, { value: json<number>() })
    const source = read('few').filter(() => true)
    const results =
      step === 'join' ? source.join('pairs', read('many'), { within: '1s' }, (_, id) => id) : source.flatMap(() => ids)
    let [inTurn, longest] = [0, 0]
    const check = (id: number): void => {
      if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
      longest = Math.max(longest, inTurn)
      if (id === RESULTS - 1) throw new Error('the last one')
    }
    results.peek(check).to('out')
    await using _ = await startWorker(cluster, app, {
      stateDir: await stateFolder(),
      onError: { deadLetter: 'failed' },
    })
    const found = await cluster.records('out', { count: 2 * (RESULTS - 1), value: json() })
    expect(found.map(({ value }) => value).join()).toBe([ids.slice(0, -1), ids.slice(0, -1)].join())
    expect(await cluster.records('failed', { count: 2 })).toMatchObject(few.records)
    expect(longest).toBeLessThan(RESULTS)
  },
)

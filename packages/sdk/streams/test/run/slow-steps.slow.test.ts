import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { startCluster, stateFolder, untilRecords } from './workers.ts'

/** Without a pause between them they would take longer than the session of 6 s. */
const COUNT = 600

/** Returns the number of results of two workers. */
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
  // The last one is later, so that the timers of all are due.
  const events = Array.from({ length: COUNT }, (_, at) => ({
    key: `${at}`,
    value: '1',
    timestamp: at < COUNT - 1 ? 0 : 1000,
  }))
  await cluster.send('events', events)
  await untilRecords(cluster, 'scores', COUNT)
  return (await cluster.records('scores', { count: COUNT })).length
}

it('two workers get on with many records, and with many timers, that take 12 ms each', async () => {
  expect(await Promise.all([scores('records'), scores('timers')])).toEqual([COUNT, COUNT])
})

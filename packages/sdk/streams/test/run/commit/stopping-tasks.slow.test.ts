import { expect, it, onTestFinished, vi } from 'vitest'
import { AtLeastOnce } from '../../../src/run/commit/outputs.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'
import { visitCounts } from './stopping-program.ts'

const VISITS = [{ key: 'ada', value: 'home' }]

it.each(['rebalance', 'close'])('a task that is lost during a %s withdraws its pending writes', async (cause) => {
  await using cluster = await startCluster({ topics: { visits: { records: VISITS } }, timeoutMs: 60_000 })
  const options = { stateDir: await stateFolder(), guarantee: 'atLeastOnce' } as const
  await using worker = await startWorker(cluster, visitCounts(), options)
  await cluster.caughtUp('visits')
  // The next commit gets no response, as behind a network partition.
  const [stuck, healed] = [Promise.withResolvers<AtLeastOnce>(), Promise.withResolvers<[]>()]
  const commit = vi.spyOn(AtLeastOnce.prototype, 'commit').mockImplementationOnce(function (this: AtLeastOnce) {
    stuck.resolve(this)
    return healed.promise
  })
  onTestFinished(() => commit.mockRestore())
  await cluster.send('visits', VISITS)
  const close = vi.spyOn((await stuck.promise)['producer'], 'close')
  if (cause === 'close') void worker.close()
  else worker['group']['reconciler'].setTarget([])
  const callsBeforeLoss = close.mock.calls.length
  worker['group']['expire']()
  healed.resolve([])
  expect(callsBeforeLoss).toBe(0)
  expect(close).toHaveBeenCalledWith({ timeoutMs: 0 })
})

it.each(['exactlyOnce', 'atLeastOnce'] as const)(
  '%s: a task that is being revoked does not commit to a restored cluster',
  async (guarantee) => {
    await using cluster = await startCluster({ topics: { visits: {} } })
    const noticed = Promise.withResolvers<void>()
    const app = visitCounts(() => {
      worker['group']['reconciler'].setTarget([])
      // The check before the task's last commit finds the restore.
      vi.spyOn(worker['watch'], 'verify').mockImplementationOnce(async () => {
        await worker['adapt']('restored')
        noticed.resolve(worker.close())
      })
    })
    await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), guarantee })
    await cluster.send('visits', VISITS)
    await noticed.promise
    expect(await cluster.records('counts')).toEqual([])
  },
)

// Checks that while one call of an asynchronous step hangs, the other slots keep working and no result is lost.
import { setTimeout as sleep } from 'node:timers/promises'
import { json } from '@millrace/client'
import { collect, streams } from '@millrace/streams'
import { startCluster, startWorker, stateFolder } from '../run/workers.ts'
import { Random } from './random.ts'

/** Runs a seed, and returns the problems found. An expected call counts as missing after `polls` checks. */
export async function stragglerFaults(seed: number, polls = 1000): Promise<string[]> {
  const random = new Random(seed)
  await using cluster = await startCluster({ topics: { in: {} }, timeoutMs: 60_000 })
  const straggler = { id: random.int(0, 9), ...Promise.withResolvers<void>() }
  let calls = 0
  const call = async (id: number): Promise<number> => {
    calls++
    if (id === straggler.id) await straggler.promise
    return id
  }
  const app = streams('calls')
  let ids = app.stream('in', { value: json<number>() })
  if (random.chance(0.5)) ids = ids.process('stateful', { onRecord: (id) => [id] })
  const options = { concurrency: random.int(2, 8), ordered: random.chance(0.5) }
  ids.mapAsync(call, options).aggregate('all', { ids: collect<number>() }).to('out')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const faults: string[] = []
  let sent = 0
  for (let round = 0; round < 3 && faults.length === 0; round++) {
    await cluster.send(
      'in',
      Array.from({ length: random.int(10, 60) }, () => ({ key: 'a', value: `${sent++}` })),
    )
    const isComplete = (): boolean => calls === sent
    for (let left = polls; left > 0 && !isComplete(); left--) await sleep(30)
    if (!isComplete()) faults.push(`${calls} calls for ${sent} records`)
    // Wait long enough for a commit to become due.
    await sleep(100)
  }
  straggler.resolve()
  const results = await cluster.records('out', { count: sent, value: json<{ ids: number[] }>() })
  const found = results.at(-1)?.value?.ids ?? []
  const isInOrder = (options.ordered ? found : found.toSorted((a, b) => a - b)).every((id, at) => id === at)
  return isInOrder && found.length === sent ? faults : [...faults, `the results are ${found.join()}`]
}

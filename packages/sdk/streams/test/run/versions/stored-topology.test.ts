import { count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { checkTopology, storeAgain, type Versions } from '../../../src/run/versions/stored-topology.ts'
import { LOG } from '../application.ts'
import { startCluster } from '../workers.ts'

it('a version keeps its number and history when the cluster is restored to a point before its first start', async () => {
  await using cluster = await startCluster()
  const start = (...steps: string[]): Promise<Versions> => {
    const app = streams('app')
    for (const step of steps) app.stream('in').aggregate(step, { n: count() })
    return checkTopology(cluster.client, app.topology(), { dropState: [], log: LOG })
  }
  await start('first')
  const [backup] = await cluster.records('app-topology')
  const running = await start('first', 'added')
  await cluster.send('app-topology', [{ key: 'topology', value: backup?.value ?? null }])
  await storeAgain(cluster.client, running)
  // The topology must still be version 2. If this worker committed as version 1, the running workers would discard the
  // state of `added`.
  expect(await start('first', 'added')).toMatchObject({ version: 2, history: { since: { added: 2 } } })
})

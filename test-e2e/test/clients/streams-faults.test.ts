// Tests that killing workers and brokers does not change a streams application's results.
// `npm run e2e -- streams-faults` does the same with a million records.
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { runApplication, SETTINGS } from '../../src/faults/streams-faults/application-run.ts'
import { differences } from '../../src/faults/streams-faults/results.ts'
import { writeShopInput } from '../../src/faults/streams-faults/shop-input.ts'

const SEED = 5

let cluster: Cluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster(3, SETTINGS)
  client = createClient({ bootstrap: cluster.bootstrap })
})

afterAll(async () => {
  await client?.close()
  await cluster?.close()
})

it('windows and joins have the results of an undisturbed run while workers and brokers are killed', async () => {
  const orders = await writeShopInput(client, { records: 40_000, seed: SEED })
  const run = { cluster, client, orders, seed: SEED, say: () => undefined }
  const undisturbed = await runApplication({ ...run, name: 'undisturbed', kills: 0 })
  expect(undisturbed.results).toMatchObject({ counted: orders, pairs: orders })
  const disturbed = await runApplication({ ...run, name: 'disturbed', kills: 4 })
  expect(differences(undisturbed.results, disturbed.results)).toEqual([])
  expect(disturbed.crashes).toBe(0)
}, 900_000)

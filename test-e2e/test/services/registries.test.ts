// A short run of `npm run e2e -- registries`, with only a few kills.
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { RegistryRun, SETTINGS } from '../../src/faults/registries/registry-run.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

let cluster: Cluster
let run: RegistryRun
beforeAll(async () => {
  cluster = await startCluster(3, [...SETTINGS, ...FEW_INTERNAL_PARTITIONS])
  run = await RegistryRun.begin(cluster, SEED)
})
afterAll(async () => {
  await run?.stop()
  await cluster?.close()
})

it('schema registries lose nothing and agree, although each is killed, and a broker too', async () => {
  for (const registry of [0, 1, 2]) {
    await run.progress()
    await run.fail({ registry, isPause: false, broker: registry === 1 ? registry : null, forMs: 500 })
  }
  await run.progress()
  const { schemas, crashes, faults } = await run.finish()
  expect(faults).toEqual([])
  expect({ crashes, hasSchemas: schemas > 0 }).toEqual({ crashes: 0, hasSchemas: true })
})
